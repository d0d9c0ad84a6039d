package openstack

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack/session"
)

// Operations on members (https://docs.openstack.org/api-ref/load-balancer/v2/#members).
var (
	opMemberList   = session.Operation{Name: "loadbalancer_member_list", Method: http.MethodGet}
	opMembersSet   = session.Operation{Name: "loadbalancer_members_update", Method: http.MethodPut, Idempotent: true}
	opMemberCreate = session.Operation{Name: "loadbalancer_member_create", Method: http.MethodPost}
	opMemberUpdate = session.Operation{Name: "loadbalancer_member_update", Method: http.MethodPut, Idempotent: true}
	opMemberDelete = session.Operation{Name: "loadbalancer_member_delete", Method: http.MethodDelete, Idempotent: true}
	opStatusGet    = session.Operation{Name: "loadbalancer_status_get", Method: http.MethodGet, Optional: true}
)

// octaviaMember is a member as Octavia returns it (octavia/api/v2/types/member.py).
type octaviaMember struct {
	ID             string            `json:"id"`
	Name           string            `json:"name"`
	Address        string            `json:"address"`
	Port           int               `json:"protocol_port"`
	SubnetID       optional[string]  `json:"subnet_id"`
	Weight         *int              `json:"weight"`
	MonitorPort    optional[int]     `json:"monitor_port"`
	MonitorAddress string            `json:"monitor_address"`
	AdminUp        *bool             `json:"admin_state_up"`
	Backup         bool              `json:"backup"`
	Provisioning   tree.Provisioning `json:"provisioning_status"`
	Operating      tree.Operating    `json:"operating_status"`
}

// drainedMark separates a drained member's name from its previous weight (tree.Member.DrainedFrom). The previous weight
// is stored in the name because the name is written in the same call as the weight, and exists in every API version.
const drainedMark = ", drained from weight "

func memberName(m tree.Member) string {
	if m.DrainedFrom == 0 {
		return m.Name
	}
	const maxName = 255
	suffix := drainedMark + strconv.Itoa(m.DrainedFrom)
	return fmt.Sprintf("%.*s%s", maxName-len(suffix), m.Name, suffix)
}

func splitMemberName(stored string) (name string, drainedFrom int) {
	name, weight, marked := strings.Cut(stored, drainedMark)
	if !marked {
		return stored, 0
	}
	drainedFrom, err := strconv.Atoi(weight)
	if err != nil {
		return stored, 0
	}
	return name, drainedFrom
}

// membersToTree converts members and sorts them by target.
func membersToTree(members []octaviaMember) []tree.Member {
	out := make([]tree.Member, 0, len(members))
	for _, m := range members {
		name, drainedFrom := splitMemberName(m.Name)
		out = append(out, tree.Member{
			Target: tree.Target{Address: canonicalAddress(m.Address), Port: m.Port},
			ID:     m.ID, Name: name, SubnetID: m.SubnetID.pointer(), Weight: m.Weight, MonitorPort: m.MonitorPort.pointer(),
			DrainedFrom: drainedFrom, MonitorAddress: m.MonitorAddress,
			Disabled: isFalse(m.AdminUp), Backup: m.Backup, Provisioning: m.Provisioning, Operating: m.Operating,
		})
	}
	slices.SortFunc(out, func(a, b tree.Member) int { return a.Compare(b.Target) })
	return out
}

// Members implements cloudapi.Cloud.
func (c *Client) Members(ctx context.Context, poolID string) ([]tree.Member, error) {
	found, err := session.Collect[octaviaMember](ctx, c.session, session.Listing{
		Op: opMemberList, Service: octaviaService, Path: []string{"lbaas", "pools", poolID, "members"},
	})
	if err != nil {
		return nil, err
	}
	return membersToTree(found), nil
}

// StatusMembers implements cloudapi.Cloud.
func (c *Client) StatusMembers(ctx context.Context, balancerID string) (map[string][]tree.Member, error) {
	type pool struct {
		ID      string          `json:"id"`
		Members []octaviaMember `json:"members"`
	}
	var resp struct {
		Statuses struct {
			Balancer struct {
				Pools     []pool `json:"pools"`
				Listeners []struct {
					Pools []pool `json:"pools"`
				} `json:"listeners"`
			} `json:"loadbalancer"`
		} `json:"statuses"`
	}
	err := c.sendOctavia(ctx, session.Request{Op: opStatusGet, Path: []string{"lbaas", "loadbalancers", balancerID, "status"}, Into: &resp})
	if err != nil {
		return nil, err
	}
	all := resp.Statuses.Balancer.Pools
	for _, listener := range resp.Statuses.Balancer.Listeners {
		all = append(all, listener.Pools...)
	}
	out := map[string][]tree.Member{}
	for _, p := range all {
		out[p.ID] = membersToTree(p.Members) // a pool that two listeners share is listed twice
	}
	return out, nil
}

// SetMembers implements cloudapi.Cloud. A nil field is reset to Octavia's default, even for an existing member: the
// weight becomes 1, and the monitor uses the member's own port (octavia/api/v2/types/member.py, MemberPOST). An empty
// name leaves the existing name unchanged.
func (c *Client) SetMembers(ctx context.Context, poolID string, members []tree.Member) error {
	return c.putMembers(ctx, poolID, members, nil)
}

// AddMembers creates or updates members in one call, and leaves the pool's other members unchanged. It requires Octavia
// API version 2.11.
func (c *Client) AddMembers(ctx context.Context, poolID string, members []tree.Member) error {
	return c.putMembers(ctx, poolID, members, url.Values{"additive_only": {"true"}})
}

func (c *Client) putMembers(ctx context.Context, poolID string, members []tree.Member, query url.Values) error {
	wanted := make([]body, 0, len(members))
	for _, member := range members {
		wanted = append(wanted, changedMember(member))
	}
	return c.sendOctavia(ctx, session.Request{
		Op: opMembersSet, Path: []string{"lbaas", "pools", poolID, "members"}, Query: query, Body: body{"members": wanted},
	})
}

// CreateMember implements cloudapi.Cloud.
func (c *Client) CreateMember(ctx context.Context, poolID string, member tree.Member) error {
	return c.sendOctavia(ctx, session.Request{
		Op: opMemberCreate, Path: []string{"lbaas", "pools", poolID, "members"}, Body: body{"member": newMember(member)},
	})
}

// UpdateMember implements cloudapi.Cloud. Address, port and
// subnet are never written: they cannot change.
func (c *Client) UpdateMember(ctx context.Context, poolID, id string, member tree.Member) error {
	wanted := changedMember(member)
	for _, fixed := range []string{"address", "protocol_port", "subnet_id"} {
		delete(wanted, fixed)
	}
	return c.sendOctavia(ctx, session.Request{
		Op: opMemberUpdate, Path: []string{"lbaas", "pools", poolID, "members", id}, Body: body{"member": wanted},
	})
}

// DeleteMember implements cloudapi.Cloud.
func (c *Client) DeleteMember(ctx context.Context, poolID, id string) error {
	return c.sendOctavia(ctx, session.Request{Op: opMemberDelete, Path: []string{"lbaas", "pools", poolID, "members", id}})
}

func newMembers(members []tree.Member) []body {
	out := make([]body, 0, len(members))
	for _, m := range members {
		out = append(out, newMember(m))
	}
	return out
}

func newMember(m tree.Member) body {
	out := body{"address": m.Address, "protocol_port": m.Port}
	setIfNotEmpty(out, "name", memberName(m))
	setIfNotEmpty(out, "monitor_address", m.MonitorAddress)
	if m.Disabled {
		out["admin_state_up"] = false
	}
	if m.Backup {
		out["backup"] = true
	}
	if m.SubnetID != nil {
		setIfNotEmpty(out, "subnet_id", *m.SubnetID)
	}
	setIfNotNil(out, "weight", m.Weight)
	if m.MonitorPort != nil && *m.MonitorPort != 0 {
		out["monitor_port"] = *m.MonitorPort
	}
	return out
}

// changedMember is like newMember, but for a member that may already exist. It sends a MonitorPort of 0 as null, which
// makes the monitor use the member's own port again.
func changedMember(m tree.Member) body {
	out := newMember(m)
	if m.MonitorPort != nil && *m.MonitorPort == 0 {
		out["monitor_port"] = nil
	}
	return out
}
