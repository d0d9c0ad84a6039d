package openstack

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack/session"
)

// Operations on pools (https://docs.openstack.org/api-ref/load-balancer/v2/#pools).
var (
	opPoolList   = session.Operation{Name: "loadbalancer_pool_list", Method: http.MethodGet}
	opPoolCreate = session.Operation{Name: "loadbalancer_pool_create", Method: http.MethodPost}
	opPoolUpdate = session.Operation{Name: "loadbalancer_pool_update", Method: http.MethodPut, Idempotent: true}
	opPoolDelete = session.Operation{Name: "loadbalancer_pool_delete", Method: http.MethodDelete, Idempotent: true}
)

// octaviaPool is a pool as Octavia returns it (octavia/api/v2/types/pool.py): most responses have only the IDs of its
// members; the response to a fully populated create has the full objects.
type octaviaPool struct {
	ID           string                 `json:"id"`
	Name         string                 `json:"name"`
	Tags         optional[[]string]     `json:"tags"`
	Protocol     tree.Protocol          `json:"protocol"`
	Provisioning tree.Provisioning      `json:"provisioning_status"`
	AdminUp      *bool                  `json:"admin_state_up"`
	Method       *string                `json:"lb_algorithm"`
	Persistence  optional[*persistence] `json:"session_persistence"`
	TLSEnabled   *bool                  `json:"tls_enabled"`
	TLSContainer optional[string]       `json:"tls_container_ref"`
	CAContainer  optional[string]       `json:"ca_tls_container_ref"`
	CRLContainer optional[string]       `json:"crl_container_ref"`
	TLSVersions  optional[[]string]     `json:"tls_versions"`
	TLSCiphers   optional[string]       `json:"tls_ciphers"`
	ALPN         optional[[]string]     `json:"alpn_protocols"`
	Members      []octaviaMember        `json:"members"`
	MonitorID    string                 `json:"healthmonitor_id"`
	Monitor      *octaviaMonitor        `json:"healthmonitor"`
	Listeners    []objectRef            `json:"listeners"`
	Balancers    []objectRef            `json:"loadbalancers"`
	CreatedAt    string                 `json:"created_at"`
	UpdatedAt    string                 `json:"updated_at"`
}

// persistence is the session_persistence field of a pool.
type persistence struct {
	Type        string  `json:"type"`
	CookieName  *string `json:"cookie_name"`
	Timeout     *int    `json:"persistence_timeout"`
	Granularity *string `json:"persistence_granularity"`
}

func (p *persistence) toTree() *tree.Persistence {
	if p == nil {
		return &tree.Persistence{}
	}
	out := &tree.Persistence{Type: p.Type}
	if p.CookieName != nil {
		out.CookieName = *p.CookieName
	}
	if p.Timeout != nil {
		out.Timeout = *p.Timeout
	}
	if p.Granularity != nil {
		out.Granularity = canonicalAddress(*p.Granularity)
	}
	return out
}

// toTree converts the pool without its members and health monitor.
func (p octaviaPool) toTree(balancerID string) tree.Pool {
	out := tree.Pool{
		ID: p.ID, BalancerID: balancerID, Name: p.Name, Tags: sorted(p.Tags), Protocol: p.Protocol,
		Settings: tree.PoolSettings{
			AdminUp: p.AdminUp, Method: p.Method, TLSEnabled: p.TLSEnabled,
			TLSContainerRef: p.TLSContainer.pointer(), CATLSContainerRef: p.CAContainer.pointer(), CRLContainerRef: p.CRLContainer.pointer(),
			TLSVersions: sorted(p.TLSVersions), TLSCiphers: p.TLSCiphers.pointer(), ALPNProtocols: copyIfSet(p.ALPN),
		},
		MonitorID: p.MonitorID, ListenerIDs: idsOf(p.Listeners), UpdatedAt: cmp.Or(p.UpdatedAt, p.CreatedAt),
		Provisioning: p.Provisioning,
		MemberIDs:    make([]string, 0, len(p.Members)),
	}
	if out.BalancerID == "" {
		out.BalancerID = firstID(p.Balancers)
	}
	if p.Persistence.isSet {
		out.Settings.Persistence = p.Persistence.value.toTree()
	}
	for _, member := range p.Members {
		out.MemberIDs = append(out.MemberIDs, member.ID)
	}
	slices.Sort(out.MemberIDs)
	return out
}

// toFullTree includes the members and the monitor, which are in the response to a fully populated create.
func (p octaviaPool) toFullTree(balancerID string) tree.Pool {
	out := p.toTree(balancerID)
	out.Members = membersToTree(p.Members)
	if p.Monitor != nil {
		monitor := p.Monitor.toTree(p.ID)
		out.Monitor, out.MonitorID = &monitor, monitor.ID
	}
	return out
}

// setPool adds the fields that are not nil.
func setPool(in body, s tree.PoolSettings) {
	setIfNotNil(in, "admin_state_up", s.AdminUp)
	setIfNotNil(in, "lb_algorithm", s.Method)
	setIfNotNil(in, "tls_enabled", s.TLSEnabled)
	setOrClear(in, "tls_container_ref", s.TLSContainerRef)
	setOrClear(in, "ca_tls_container_ref", s.CATLSContainerRef)
	setOrClear(in, "crl_container_ref", s.CRLContainerRef)
	setListOrDefault(in, "tls_versions", s.TLSVersions)
	setOrClear(in, "tls_ciphers", s.TLSCiphers)
	if len(s.ALPNProtocols) > 0 { // Octavia rejects an empty list and null
		in["alpn_protocols"] = s.ALPNProtocols
	}
	switch {
	case s.Persistence == nil:
	case s.Persistence.Type == "":
		in["session_persistence"] = nil
	default:
		wanted := body{"type": s.Persistence.Type}
		setIfNotEmpty(wanted, "cookie_name", s.Persistence.CookieName)
		if s.Persistence.Timeout != 0 {
			wanted["persistence_timeout"] = s.Persistence.Timeout
		}
		setIfNotEmpty(wanted, "persistence_granularity", s.Persistence.Granularity)
		in["session_persistence"] = wanted
	}
}

// newPool returns the request body for a new pool, without members and monitor.
func newPool(desired tree.Pool) body {
	out := body{"protocol": desired.Protocol}
	setIfNotEmpty(out, "name", desired.Name)
	setList(out, "tags", desired.Tags)
	setPool(out, desired.Settings)
	return out.withoutEmptyFields()
}

// newPoolWithChildren is newPool with the members and the monitor.
func newPoolWithChildren(desired tree.Pool) body {
	out := newPool(desired)
	if len(desired.Members) > 0 {
		out["members"] = newMembers(desired.Members)
	}
	if desired.Monitor != nil {
		out["healthmonitor"] = newMonitor(*desired.Monitor)
	}
	return out
}

// Pools implements cloudapi.Cloud.
func (c *Client) Pools(ctx context.Context, balancerID string) ([]tree.Pool, error) {
	found, err := session.Select(ctx, c.session, childListing(opPoolList, balancerID, "lbaas", "pools"),
		func(p *octaviaPool) bool { return isChildOf(balancerID, p.Balancers) })
	if err != nil {
		return nil, err
	}
	out := make([]tree.Pool, 0, len(found))
	for _, pool := range found {
		out = append(out, pool.toTree(""))
	}
	slices.SortFunc(out, func(a, b tree.Pool) int { return strings.Compare(a.ID, b.ID) })
	return out, nil
}

// CreatePool implements cloudapi.Cloud.
func (c *Client) CreatePool(ctx context.Context, balancerID string, desired tree.Pool) (tree.Pool, error) {
	wanted := newPool(desired)
	wanted["loadbalancer_id"] = balancerID
	var resp struct {
		Pool octaviaPool `json:"pool"`
	}
	err := c.sendOctavia(ctx, session.Request{
		Op: opPoolCreate, Path: []string{"lbaas", "pools"}, Parent: balancerID, Body: body{"pool": wanted}, Into: &resp,
	})
	if err != nil {
		return tree.Pool{}, err
	}
	return resp.Pool.toTree(balancerID), nil
}

// UpdatePool implements cloudapi.Cloud.
func (c *Client) UpdatePool(ctx context.Context, id string, change cloudapi.PoolChange) error {
	wanted := body{}
	setIfNotNil(wanted, "name", change.Name)
	setList(wanted, "tags", change.Tags)
	setPool(wanted, change.Settings)
	if err := c.setTLSDefaults(ctx, wanted); err != nil {
		return err
	}
	return c.sendOctavia(ctx, session.Request{Op: opPoolUpdate, Path: []string{"lbaas", "pools", id}, Body: body{"pool": wanted}})
}

// setTLSDefaults requests Octavia's default TLS versions and ciphers if the update enables TLS without them. Octavia
// applies these defaults by itself only to a new pool (octavia/db/prepare.py, create_pool), and a pool without them
// accepts every TLS version. Since Wallaby (API 2.24), an update applies them to fields that are null
// (octavia/api/v2/controllers/pool.py, put). There is no such default for ALPN.
func (c *Client) setTLSDefaults(ctx context.Context, wanted body) error {
	if wanted["tls_enabled"] != true {
		return nil
	}
	version, err := c.APIVersion(ctx)
	if err != nil {
		return err
	}
	for _, field := range []string{"tls_versions", "tls_ciphers"} {
		if _, isSet := wanted[field]; !isSet && version.AtLeast(24) {
			wanted[field] = nil
		}
	}
	return nil
}

// DeletePool implements cloudapi.Cloud.
func (c *Client) DeletePool(ctx context.Context, id string) error {
	return c.sendOctavia(ctx, session.Request{Op: opPoolDelete, Path: []string{"lbaas", "pools", id}})
}
