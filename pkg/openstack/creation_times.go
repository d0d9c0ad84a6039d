package openstack

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"time"

	"underlay/internal/cloud"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack/session"
)

// CreationTimes returns the creation times of the project's load balancers, floating IPs, security groups and servers,
// by ID. An object without a creation time has the zero time. It makes four list calls. If some fail, it returns the
// results of the others together with the error.
func (c *Client) CreationTimes(ctx context.Context) (map[string]time.Time, error) {
	type entry struct {
		ID        string `json:"id"`
		CreatedAt string `json:"created_at"`
		// Created is Nova's name for CreatedAt.
		Created string `json:"created"`
	}
	fields := url.Values{"fields": {"id", "created_at"}}
	times := map[string]time.Time{}
	var errs []error
	for _, listing := range []session.Listing{
		{Op: opBalancerList, Service: octaviaService, Path: []string{"lbaas", "loadbalancers"}, ProjectScoped: true},
		{Op: opFloatingIPList, Service: network, Path: []string{"floatingips"}, Query: fields, ProjectScoped: true},
		{Op: opGroupList, Service: network, Path: []string{"security-groups"}, Query: fields, ProjectScoped: true},
		{Op: opServerList, Service: compute, Path: []string{"servers", "detail"}, Key: "servers"},
	} {
		found, err := session.Collect[entry](ctx, c.session, listing)
		errs = append(errs, err)
		for _, e := range found {
			times[e.ID] = cloud.ParseTime(cmp.Or(e.CreatedAt, e.Created))
		}
	}
	return times, errors.Join(errs...)
}

// DatedMembers is like Members, but also returns the creation time of each member, by ID. It makes one list call.
func (c *Client) DatedMembers(ctx context.Context, poolID string) ([]tree.Member, map[string]time.Time, error) {
	type entry struct {
		octaviaMember
		CreatedAt string `json:"created_at"`
	}
	found, err := session.Collect[entry](ctx, c.session, session.Listing{
		Op: opMemberList, Service: octaviaService, Path: []string{"lbaas", "pools", poolID, "members"},
	})
	if err != nil {
		return nil, nil, err
	}
	var members []octaviaMember
	times := map[string]time.Time{}
	for _, e := range found {
		members = append(members, e.octaviaMember)
		times[e.ID] = cloud.ParseTime(e.CreatedAt)
	}
	return membersToTree(members), times, nil
}
