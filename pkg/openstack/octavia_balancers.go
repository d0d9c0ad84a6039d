package openstack

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/cloudapi"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack/session"
)

// Operations on load balancers (https://docs.openstack.org/api-ref/load-balancer/v2/#load-balancers).
var (
	opBalancerList     = session.Operation{Name: "loadbalancer_list", Method: http.MethodGet}
	opBalancerGet      = session.Operation{Name: "loadbalancer_get", Method: http.MethodGet}
	opBalancerCreate   = session.Operation{Name: "loadbalancer_create", Method: http.MethodPost}
	opBalancerUpdate   = session.Operation{Name: "loadbalancer_update", Method: http.MethodPut, Idempotent: true}
	opBalancerDelete   = session.Operation{Name: "loadbalancer_delete", Method: http.MethodDelete, Idempotent: true}
	opBalancerFailover = session.Operation{Name: "loadbalancer_failover", Method: http.MethodPut, AdminOnly: true}
)

// octaviaBalancer is a load balancer as Octavia returns it (octavia/api/v2/types/load_balancer.py): most responses have
// only the IDs of its children; the response to a fully populated create has the full objects.
type octaviaBalancer struct {
	ID               string             `json:"id"`
	Name             string             `json:"name"`
	Description      string             `json:"description"`
	Tags             optional[[]string] `json:"tags"`
	Provider         string             `json:"provider"`
	FlavorID         string             `json:"flavor_id"`
	AvailabilityZone string             `json:"availability_zone"`
	VIPNetwork       string             `json:"vip_network_id"`
	VIPSubnet        string             `json:"vip_subnet_id"`
	VIPPort          string             `json:"vip_port_id"`
	VIPAddress       string             `json:"vip_address"`
	VIPGroups        optional[[]string] `json:"vip_sg_ids"`
	VIPQoSPolicy     string             `json:"vip_qos_policy_id"`
	AdminUp          *bool              `json:"admin_state_up"`
	Provisioning     tree.Provisioning  `json:"provisioning_status"`
	Operating        tree.Operating     `json:"operating_status"`
	UpdatedAt        string             `json:"updated_at"`
	AdditionalVIPs   []struct {
		Subnet  string `json:"subnet_id"`
		Address string `json:"ip_address"`
		Port    string `json:"port_id"`
	} `json:"additional_vips"`
	Listeners []octaviaListener `json:"listeners"`
	Pools     []octaviaPool     `json:"pools"`
}

// toTree converts the load balancer without its listeners and pools.
func (b octaviaBalancer) toTree() tree.Balancer {
	out := tree.Balancer{
		ID: b.ID, Name: b.Name, Description: b.Description, Tags: sorted(b.Tags),
		Provider: b.Provider, FlavorID: b.FlavorID, AvailabilityZone: b.AvailabilityZone,
		VIP: tree.VIP{
			NetworkID: b.VIPNetwork, SubnetID: b.VIPSubnet, PortID: b.VIPPort, Address: canonicalAddress(b.VIPAddress),
		},
		VIPSecurityGroupIDs: sorted(b.VIPGroups), VIPQoSPolicyID: b.VIPQoSPolicy, AdminUp: b.AdminUp,
		Provisioning: b.Provisioning, Operating: b.Operating, UpdatedAt: b.UpdatedAt,
	}
	for _, vip := range b.AdditionalVIPs {
		out.AdditionalVIPs = append(out.AdditionalVIPs, tree.VIP{
			NetworkID: b.VIPNetwork, SubnetID: vip.Subnet, PortID: vip.Port, Address: canonicalAddress(vip.Address),
		})
	}
	slices.SortFunc(out.AdditionalVIPs, func(a, b tree.VIP) int {
		return cmp.Or(cmp.Compare(a.SubnetID, b.SubnetID), cmp.Compare(a.Address, b.Address))
	})
	return out
}

// toFullTree converts the load balancer together with its listeners and their default pools.
func (b octaviaBalancer) toFullTree() tree.Balancer {
	out := b.toTree()
	pools := map[string]tree.Pool{}
	for _, pool := range b.Pools {
		pools[pool.ID] = pool.toFullTree(b.ID)
	}
	for _, listener := range b.Listeners {
		converted := listener.toTree(b.ID)
		if pool, found := pools[listener.DefaultPool]; found {
			converted.Pool = &pool
		}
		out.Listeners = append(out.Listeners, converted)
	}
	slices.SortFunc(out.Listeners, func(a, b tree.Listener) int { return a.Key().Compare(b.Key()) })
	return out
}

// newBalancer returns the request body for a fully populated load balancer. Octavia requires every pool to have a
// unique name and to be defined in full in the listener that uses it.
func newBalancer(desired tree.Balancer) body {
	out := body{}
	for key, value := range map[string]string{
		"name": desired.Name, "description": desired.Description, "provider": desired.Provider,
		"flavor_id": desired.FlavorID, "availability_zone": desired.AvailabilityZone,
		"vip_network_id": desired.VIP.NetworkID, "vip_subnet_id": desired.VIP.SubnetID,
		"vip_port_id": desired.VIP.PortID, "vip_address": desired.VIP.Address, "vip_qos_policy_id": desired.VIPQoSPolicyID,
	} {
		setIfNotEmpty(out, key, value)
	}
	setList(out, "tags", desired.Tags)
	setList(out, "vip_sg_ids", desired.VIPSecurityGroupIDs)
	setIfNotNil(out, "admin_state_up", desired.AdminUp)
	if vips := newVIPs(desired.AdditionalVIPs); len(vips) > 0 {
		out["additional_vips"] = vips
	}
	listeners := make([]body, 0, len(desired.Listeners))
	for _, listener := range desired.Listeners {
		fields := newListener(listener)
		if listener.Pool != nil {
			fields["default_pool"] = newPoolWithChildren(*listener.Pool)
		}
		listeners = append(listeners, fields)
	}
	if len(listeners) > 0 {
		out["listeners"] = listeners
	}
	return out.withoutEmptyFields()
}

func newVIPs(vips []tree.VIP) []body {
	var out []body
	for _, vip := range vips {
		fields := body{"subnet_id": vip.SubnetID}
		setIfNotEmpty(fields, "ip_address", vip.Address)
		out = append(out, fields)
	}
	return out
}

// sendOctavia makes one call to Octavia. If Octavia rejects a field as unknown, the cached API version must be
// outdated, so sendOctavia invalidates it.
func (c *Client) sendOctavia(ctx context.Context, r session.Request) error {
	r.Service = octaviaService
	err := c.session.Send(ctx, r)
	var cloudErr *cloud.Error
	if errors.As(err, &cloudErr) && strings.HasPrefix(cloudErr.Message, "Unknown a") { // attribute, attributes, argument
		c.octaviaVersion.Invalidate()
	}
	if cloudErr != nil && cloudErr.Status == http.StatusBadRequest {
		// Source: octavia/api/v2/controllers/listener.py; octavia/common/validate.py, check_tls_version_min.
		if strings.Contains(cloudErr.Message, "ciphers have been prohibited") || strings.Contains(cloudErr.Message, "TLS versions are less than the minimum") {
			cloudErr.Class = cloudapi.ErrTLSProhibited
		}
		cloudErr.Message += c.oldOctaviaAdvice(ctx, cloudErr.Message)
	}
	return err
}

// statusFields are the fields to request when polling the status of a load balancer.
var statusFields = []string{"id", "provisioning_status", "operating_status", "updated_at"}

// LoadBalancers implements cloudapi.Cloud. An id that does not exist yields an empty list.
func (c *Client) LoadBalancers(ctx context.Context, query cloudapi.BalancerQuery) ([]tree.Balancer, error) {
	params := url.Values{}
	if query.StatusOnly && query.Name == "" && query.Tag == "" {
		params["fields"] = statusFields
	}
	if query.ID != "" {
		return c.balancer(ctx, query, params)
	}
	if query.Name != "" {
		params.Set("name", query.Name)
	}
	if query.Tag != "" {
		params.Set("tags", query.Tag)
	}
	found, err := session.Select(ctx, c.session, session.Listing{
		Op: opBalancerList, Service: octaviaService, Path: []string{"lbaas", "loadbalancers"}, Query: params, ProjectScoped: true,
	}, func(b *octaviaBalancer) bool { return b.matches(query) })
	if err != nil {
		return nil, err
	}
	out := make([]tree.Balancer, 0, len(found))
	for _, balancer := range found {
		out = append(out, balancer.toTree())
	}
	slices.SortFunc(out, func(a, b tree.Balancer) int { return cmp.Compare(a.ID, b.ID) })
	return out, c.resolveVIPPorts(ctx, out, time.Hour, query.Name != "" || query.Tag != "")
}

// matches reports whether the load balancer has the name and the tag in the query. The client checks them itself,
// because with allow_filtering=false Octavia ignores every filter except the project (octavia/api/common/pagination.py,
// apply).
func (b octaviaBalancer) matches(query cloudapi.BalancerQuery) bool {
	return (query.Name == "" || b.Name == query.Name) && (query.Tag == "" || slices.Contains(sorted(b.Tags), query.Tag))
}

// balancer reads one load balancer by its id, and omits it if it does not match the rest of the query.
func (c *Client) balancer(ctx context.Context, query cloudapi.BalancerQuery, params url.Values) ([]tree.Balancer, error) {
	var resp struct {
		Balancer octaviaBalancer `json:"loadbalancer"`
	}
	err := c.sendOctavia(ctx, session.Request{
		Op: opBalancerGet, Path: []string{"lbaas", "loadbalancers", query.ID}, Query: params, Into: &resp,
	})
	if errors.Is(err, cloud.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if !resp.Balancer.matches(query) {
		return nil, nil
	}
	out := []tree.Balancer{resp.Balancer.toTree()}
	return out, c.resolveVIPPorts(ctx, out, time.Hour, true)
}

// resolveVIPPorts fills in the port IDs of additional VIPs. The ovn provider creates these ports, but Octavia does not
// report them, so they are found by their name and address (ovn_octavia_provider/helper.py, create_vip_port). Such a
// port exists as long as its load balancer, so an old cached list is good enough if it contains the port.
//
// It also records all VIP ports in the port scope. For targeted, see portScope.recordBalancers.
func (c *Client) resolveVIPPorts(ctx context.Context, balancers []tree.Balancer, maxAge time.Duration, targeted bool) error {
	defer c.scope.recordBalancers(balancers, targeted)
	for i := range balancers {
		b := &balancers[i]
		public := b.Public()
		at := slices.IndexFunc(b.AdditionalVIPs, func(vip tree.VIP) bool { return vip.PortID == "" && vip.Address == public.Address })
		if b.Provider != tree.OVN || at < 0 {
			continue
		}
		if id := c.scope.vipPort(b.ID, public.Address); id != "" && c.scope.shouldFilter() {
			b.AdditionalVIPs[at].PortID = id
			continue
		}
		for _, age := range []time.Duration{maxAge, time.Minute} {
			ports, err := c.projectPorts(ctx, min(age, maxAge))
			if err != nil {
				return fmt.Errorf("find the port of address %s: %w", public.Address, err)
			}
			if id := additionalPort(ports, b.ID, public.Address); id != "" {
				b.AdditionalVIPs[at].PortID = id
				break
			}
		}
	}
	return nil
}

// additionalPort returns the ID of the port that ovn created for an additional VIP, or "".
func additionalPort(ports []neutron.Port, balancerID, address string) string {
	for i := range ports {
		p := &ports[i]
		if strings.HasPrefix(p.Name, tree.OVNPort+"additional-") && strings.HasSuffix(p.Name, "-"+balancerID) &&
			slices.ContainsFunc(p.FixedIPs, func(ip neutron.FixedIP) bool { return ip.Address == address }) {
			return p.ID
		}
	}
	return ""
}

// CreateLoadBalancer implements cloudapi.Cloud.
func (c *Client) CreateLoadBalancer(ctx context.Context, desired tree.Balancer) (tree.Balancer, error) {
	var resp struct {
		Balancer octaviaBalancer `json:"loadbalancer"`
	}
	err := c.sendOctavia(ctx, session.Request{
		Op: opBalancerCreate, Path: []string{"lbaas", "loadbalancers"},
		Body: body{"loadbalancer": newBalancer(desired)}, Into: &resp,
	})
	if err != nil {
		return tree.Balancer{}, explainCreateError(err)
	}
	created := []tree.Balancer{resp.Balancer.toFullTree()}
	_ = c.resolveVIPPorts(ctx, created, 0, true) // the load balancer exists; the next list looks for the ports again
	return created[0], nil
}

// UpdateLoadBalancer implements cloudapi.Cloud.
func (c *Client) UpdateLoadBalancer(ctx context.Context, id string, change cloudapi.BalancerChange) error {
	wanted := body{}
	setIfNotNil(wanted, "name", change.Name)
	setIfNotNil(wanted, "description", change.Description)
	setList(wanted, "tags", change.Tags)
	setList(wanted, "vip_sg_ids", change.VIPSecurityGroupIDs)
	return c.sendOctavia(ctx, session.Request{
		Op: opBalancerUpdate, Path: []string{"lbaas", "loadbalancers", id}, Body: body{"loadbalancer": wanted},
	})
}

// DeleteLoadBalancer implements cloudapi.Cloud.
func (c *Client) DeleteLoadBalancer(ctx context.Context, id string, cascade bool) error {
	var query url.Values
	if cascade {
		query = url.Values{"cascade": {"true"}}
	}
	return c.sendOctavia(ctx, session.Request{Op: opBalancerDelete, Path: []string{"lbaas", "loadbalancers", id}, Query: query})
}

// FailoverLoadBalancer implements cloudapi.Cloud.
func (c *Client) FailoverLoadBalancer(ctx context.Context, id string) error {
	return c.sendOctavia(ctx, session.Request{Op: opBalancerFailover, Path: []string{"lbaas", "loadbalancers", id, "failover"}})
}
