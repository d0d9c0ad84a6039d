package openstack

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"time"

	"underlay/internal/timestamp"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack/session"
)

// CreationTimes returns when the project's load balancers, floating IPs, security groups and servers were created, by
// ID. An object without a time has the zero time. With an error, it returns what it could read. Four calls.
func (c *Client) CreationTimes(ctx context.Context) (map[string]time.Time, error) {
	type entry struct {
		ID        string `json:"id"`
		CreatedAt string `json:"created_at"`
		// Created is Nova's name for CreatedAt.
		Created string `json:"created"`
	}
	fields := url.Values{"fields": {"id", "created_at"}}
	times := map[string]time.Time{}
	var unread []error
	for _, listing := range []session.Listing{
		{Op: opBalancerList, Service: octaviaService, Path: []string{"lbaas", "loadbalancers"}, ProjectScoped: true},
		{Op: opFloatingIPList, Service: network, Path: []string{"floatingips"}, Query: fields, ProjectScoped: true},
		{Op: opGroupList, Service: network, Path: []string{"security-groups"}, Query: fields, ProjectScoped: true},
		{Op: opServerList, Service: compute, Path: []string{"servers", "detail"}, Key: "servers"},
	} {
		found, err := session.Collect[entry](ctx, c.session, listing)
		unread = append(unread, err)
		for _, e := range found {
			times[e.ID] = timestamp.Parse(cmp.Or(e.CreatedAt, e.Created))
		}
	}
	return times, errors.Join(unread...)
}

// DatedMembers is Members, and returns when each member was created, by ID. One call.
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
		times[e.ID] = timestamp.Parse(e.CreatedAt)
	}
	return membersToTree(members), times, nil
}
