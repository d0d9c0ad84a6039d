package openstack

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack/session"
)

// Operations on listeners (https://docs.openstack.org/api-ref/load-balancer/v2/#listeners). An update may be retried,
// because Octavia rejects a second write while the first is in progress. A delete may be retried, because IDs are never
// reused. The same applies to all other Octavia resources.
var (
	opListenerList   = session.Operation{Name: "loadbalancer_listener_list", Method: http.MethodGet}
	opListenerCreate = session.Operation{Name: "loadbalancer_listener_create", Method: http.MethodPost}
	opListenerUpdate = session.Operation{Name: "loadbalancer_listener_update", Method: http.MethodPut, Idempotent: true}
	opListenerDelete = session.Operation{Name: "loadbalancer_listener_delete", Method: http.MethodDelete, Idempotent: true}
)

// octaviaListener is a listener as Octavia returns it (octavia/api/v2/types/listener.py, ListenerResponse).
type octaviaListener struct {
	ID                   string                      `json:"id"`
	Name                 string                      `json:"name"`
	Tags                 optional[[]string]          `json:"tags"`
	Protocol             tree.Protocol               `json:"protocol"`
	Port                 int                         `json:"protocol_port"`
	Provisioning         tree.Provisioning           `json:"provisioning_status"`
	AdminUp              *bool                       `json:"admin_state_up"`
	ConnectionLimit      *int                        `json:"connection_limit"`
	TimeoutClientData    *int                        `json:"timeout_client_data"`
	TimeoutMemberConnect *int                        `json:"timeout_member_connect"`
	TimeoutMemberData    *int                        `json:"timeout_member_data"`
	TimeoutTCPInspect    *int                        `json:"timeout_tcp_inspect"`
	AllowedCIDRs         optional[[]string]          `json:"allowed_cidrs"`
	InsertHeaders        optional[map[string]string] `json:"insert_headers"`
	DefaultTLS           optional[string]            `json:"default_tls_container_ref"`
	SNI                  optional[[]string]          `json:"sni_container_refs"`
	TLSVersions          optional[[]string]          `json:"tls_versions"`
	TLSCiphers           optional[string]            `json:"tls_ciphers"`
	ALPN                 optional[[]string]          `json:"alpn_protocols"`
	HSTSMaxAge           optional[int]               `json:"hsts_max_age"`
	HSTSSubdomains       bool                        `json:"hsts_include_subdomains"`
	HSTSPreload          bool                        `json:"hsts_preload"`
	DefaultPool          string                      `json:"default_pool_id"`
	L7Policies           []objectRef                 `json:"l7policies"`
	ClientAuthentication *string                     `json:"client_authentication"`
	ClientCA             optional[string]            `json:"client_ca_tls_container_ref"`
	ClientCRL            optional[string]            `json:"client_crl_container_ref"`
	Balancers            []objectRef                 `json:"loadbalancers"`
}

func (l octaviaListener) toTree(balancerID string) tree.Listener {
	out := tree.Listener{
		ID: l.ID, BalancerID: balancerID, Name: l.Name, Tags: sorted(l.Tags), Protocol: l.Protocol, Port: l.Port,
		Settings: l.settings(), L7Policies: len(l.L7Policies), Provisioning: l.Provisioning,
	}
	if out.BalancerID == "" {
		out.BalancerID = firstID(l.Balancers)
	}
	if l.DefaultPool != "" {
		out.Pool = &tree.Pool{ID: l.DefaultPool}
	}
	return out
}

func (l octaviaListener) settings() tree.ListenerSettings {
	out := tree.ListenerSettings{
		AdminUp: l.AdminUp, ConnectionLimit: l.ConnectionLimit, TimeoutClientData: l.TimeoutClientData,
		TimeoutMemberConnect: l.TimeoutMemberConnect, TimeoutMemberData: l.TimeoutMemberData,
		TimeoutTCPInspect: l.TimeoutTCPInspect, AllowedCIDRs: copyIfSet(l.AllowedCIDRs),
		DefaultTLSContainerRef: l.DefaultTLS.pointer(), SNIContainerRefs: sorted(l.SNI),
		TLSVersions: sorted(l.TLSVersions), TLSCiphers: l.TLSCiphers.pointer(), ALPNProtocols: copyIfSet(l.ALPN),
		ClientAuthentication: l.ClientAuthentication, ClientCATLSContainerRef: l.ClientCA.pointer(), ClientCRLContainerRef: l.ClientCRL.pointer(),
	}
	for i, cidr := range out.AllowedCIDRs {
		out.AllowedCIDRs[i] = canonicalPrefix(cidr)
	}
	slices.Sort(out.AllowedCIDRs)
	if l.InsertHeaders.isSet {
		out.InsertHeaders = map[string]string{}
		for name, value := range l.InsertHeaders.value {
			out.InsertHeaders[name] = strings.ToLower(value) // "True" is "true" to Octavia
		}
	}
	if l.HSTSMaxAge.isSet {
		out.HSTS = &tree.HSTS{MaxAge: l.HSTSMaxAge.value, IncludeSubdomains: l.HSTSSubdomains, Preload: l.HSTSPreload}
	}
	return out
}

// setListener adds the fields that are not nil.
func setListener(in body, s tree.ListenerSettings) {
	setIfNotNil(in, "admin_state_up", s.AdminUp)
	setIfNotNil(in, "connection_limit", s.ConnectionLimit)
	setIfNotNil(in, "timeout_client_data", s.TimeoutClientData)
	setIfNotNil(in, "timeout_member_connect", s.TimeoutMemberConnect)
	setIfNotNil(in, "timeout_member_data", s.TimeoutMemberData)
	setIfNotNil(in, "timeout_tcp_inspect", s.TimeoutTCPInspect)
	setList(in, "allowed_cidrs", s.AllowedCIDRs)
	if s.InsertHeaders != nil {
		in["insert_headers"] = s.InsertHeaders
	}
	setOrClear(in, "default_tls_container_ref", s.DefaultTLSContainerRef)
	setList(in, "sni_container_refs", s.SNIContainerRefs)
	setListOrDefault(in, "tls_versions", s.TLSVersions)
	setOrClear(in, "tls_ciphers", s.TLSCiphers)
	setListOrDefault(in, "alpn_protocols", s.ALPNProtocols)
	setIfNotNil(in, "client_authentication", s.ClientAuthentication)
	setOrClear(in, "client_ca_tls_container_ref", s.ClientCATLSContainerRef)
	setOrClear(in, "client_crl_container_ref", s.ClientCRLContainerRef)
	switch {
	case s.HSTS == nil:
	case s.HSTS.MaxAge == 0:
		in["hsts_max_age"], in["hsts_include_subdomains"], in["hsts_preload"] = nil, false, false
	default:
		in["hsts_max_age"] = s.HSTS.MaxAge
		in["hsts_include_subdomains"], in["hsts_preload"] = s.HSTS.IncludeSubdomains, s.HSTS.Preload
	}
}

// newListener returns the request body for a new listener, without its pool.
func newListener(desired tree.Listener) body {
	out := body{"protocol": desired.Protocol, "protocol_port": desired.Port}
	setIfNotEmpty(out, "name", desired.Name)
	setList(out, "tags", desired.Tags)
	settings := desired.Settings
	if settings.HSTS != nil && settings.HSTS.MaxAge == 0 {
		settings.HSTS = nil
	}
	setListener(out, settings)
	return out.withoutEmptyFields()
}

// Listeners implements cloudapi.Cloud.
func (c *Client) Listeners(ctx context.Context, balancerID string) ([]tree.Listener, error) {
	found, err := session.Select(ctx, c.session, childListing(opListenerList, balancerID, "lbaas", "listeners"),
		func(l *octaviaListener) bool { return isChildOf(balancerID, l.Balancers) })
	if err != nil {
		return nil, err
	}
	out := make([]tree.Listener, 0, len(found))
	for _, listener := range found {
		out = append(out, listener.toTree(""))
	}
	slices.SortStableFunc(out, func(a, b tree.Listener) int {
		if n := strings.Compare(a.BalancerID, b.BalancerID); n != 0 {
			return n
		}
		return a.Key().Compare(b.Key())
	})
	return out, nil
}

// childListing describes a list of the child resources of a load balancer, or of the whole project if balancerID is "".
func childListing(op session.Operation, balancerID string, path ...string) session.Listing {
	if balancerID == "" {
		return session.Listing{Op: op, Service: octaviaService, Path: path, ProjectScoped: true}
	}
	return session.Listing{Op: op, Service: octaviaService, Path: path, Query: url.Values{"loadbalancer_id": {balancerID}}}
}

// isChildOf applies the filter of childListing on the client, because Octavia ignores it if allow_filtering is false.
func isChildOf(balancerID string, parents []objectRef) bool {
	return balancerID == "" || slices.Contains(parents, objectRef{ID: balancerID})
}

// CreateListener implements cloudapi.Cloud.
func (c *Client) CreateListener(ctx context.Context, balancerID, poolID string, desired tree.Listener) (tree.Listener, error) {
	wanted := newListener(desired)
	wanted["loadbalancer_id"] = balancerID
	setIfNotEmpty(wanted, "default_pool_id", poolID)
	var resp struct {
		Listener octaviaListener `json:"listener"`
	}
	err := c.sendOctavia(ctx, session.Request{
		Op: opListenerCreate, Path: []string{"lbaas", "listeners"}, Parent: balancerID, Body: body{"listener": wanted}, Into: &resp,
	})
	if err != nil {
		return tree.Listener{}, explainListenerSize(err)
	}
	return resp.Listener.toTree(balancerID), nil
}

// UpdateListener implements cloudapi.Cloud.
func (c *Client) UpdateListener(ctx context.Context, id string, change cloudapi.ListenerChange) error {
	wanted := body{}
	setIfNotNil(wanted, "name", change.Name)
	setList(wanted, "tags", change.Tags)
	setOrClear(wanted, "default_pool_id", change.PoolID)
	setListener(wanted, change.Settings)
	return explainListenerSize(c.sendOctavia(ctx, session.Request{
		Op: opListenerUpdate, Path: []string{"lbaas", "listeners", id}, Body: body{"listener": wanted},
	}))
}

// DeleteListener implements cloudapi.Cloud.
func (c *Client) DeleteListener(ctx context.Context, id string) error {
	return c.sendOctavia(ctx, session.Request{Op: opListenerDelete, Path: []string{"lbaas", "listeners", id}})
}
