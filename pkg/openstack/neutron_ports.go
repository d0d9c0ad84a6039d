package openstack

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"time"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/pkg/openstack/session"
	"underlay/pkg/routes"
)

var _ routes.PortAPI = (*Client)(nil)

// Operations on ports (https://docs.openstack.org/api-ref/network/v2/#ports).
var (
	opPortList   = session.Operation{Name: "port_list", Method: http.MethodGet}
	opPortGet    = session.Operation{Name: "port_get", Method: http.MethodGet}
	opPortUpdate = session.Operation{Name: "port_update", Method: http.MethodPut}
	// Setting the same description twice is idempotent.
	opPortDescribe = session.Operation{Name: "port_update", Method: http.MethodPut, Idempotent: true}
)

// neutronPort has the fields of a port that we read. Fields that an extension adds are absent without that extension.
type neutronPort struct {
	ID           string    `json:"id"`
	NetworkID    string    `json:"network_id"`
	DeviceID     string    `json:"device_id"`
	Status       string    `json:"status"`
	FixedIPs     []fixedIP `json:"fixed_ips"`
	Revision     int       `json:"revision_number"`
	PortSecurity *bool     `json:"port_security_enabled"`
	AddressPairs []struct {
		IPAddress  string `json:"ip_address"`
		MACAddress string `json:"mac_address"`
	} `json:"allowed_address_pairs"`
	MACAddress  string   `json:"mac_address"`
	Name        string   `json:"name"`
	Description string   `json:"description"`
	DeviceOwner string   `json:"device_owner"`
	Groups      []string `json:"security_groups"`
	// TrunkDetails is set on the parent port of a trunk, and lists its subports (extension trunk-details,
	// neutron/services/trunk/plugin.py). This makes it unnecessary to list the trunks to find the parent of a subport.
	TrunkDetails *struct {
		SubPorts []struct {
			PortID string `json:"port_id"`
		} `json:"sub_ports"`
	} `json:"trunk_details"`
}

// portFields are the fields that a port list requests. Omitting the others keeps the response small in a large project.
var portFields = []string{
	"id", "network_id", "device_id", "status", "fixed_ips", "revision_number",
	"port_security_enabled", "allowed_address_pairs", "mac_address", "trunk_details",
	"name", "description", "device_owner", "security_groups",
}

func (p *neutronPort) port() neutron.Port {
	out := neutron.Port{
		ID: p.ID, Name: p.Name, NetworkID: p.NetworkID, DeviceID: p.DeviceID, DeviceOwner: p.DeviceOwner, Active: p.Status == "ACTIVE",
		SecurityGroupIDs: slices.Sorted(slices.Values(p.Groups)), Description: p.Description, Revision: p.Revision,
		// Without the extension port-security Neutron filters every port.
		PortSecurity: p.PortSecurity == nil || *p.PortSecurity,
	}
	for _, ip := range p.FixedIPs {
		out.FixedIPs = append(out.FixedIPs, neutron.FixedIP{SubnetID: ip.SubnetID, Address: canonicalAddress(ip.Address)})
	}
	for _, pair := range p.AddressPairs {
		mac := pair.MACAddress
		if mac == p.MACAddress {
			mac = "" // Neutron fills in the port's own MAC address by default.
		}
		out.AddressPairs = append(out.AddressPairs, neutron.AddressPair{IPAddress: pair.IPAddress, MACAddress: mac})
	}
	return out
}

// minScopedListAge is the smallest maxAge for which Ports may return only the ports in the scope. A caller that needs a
// fresher list may be looking for a new port that is not in the scope yet, so it gets all ports.
const minScopedListAge = 5 * time.Second

// Ports implements routes.PortAPI, instances.Cloud and cloudapi.Cloud. It normally returns all ports of the project. If
// the client has a scope (see SetPortScope), the project has many ports outside it, and maxAge is at least
// minScopedListAge, it returns only:
//
//   - the ports in the scope
//   - the VIP ports of load balancers that the client has created, or read by ID, name or tag, within the last hour
//   - the ports that share a managed security group with one of these, or have one that could not be deleted
func (c *Client) Ports(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error) {
	if maxAge < minScopedListAge {
		return c.projectPorts(ctx, maxAge)
	}
	return c.ClusterPorts(ctx, maxAge)
}

func (c *Client) projectPorts(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error) {
	all, err := c.ports.Get(ctx, maxAge)
	return all.table().ports, err
}

// Project returns the ID of the project that the token is for, or "".
func (c *Client) Project(ctx context.Context) (string, error) { return c.session.Project(ctx) }

// listPorts reads all ports of the project.
func (c *Client) listPorts(ctx context.Context) (portList, error) {
	if c.scope.shouldFilter() {
		c.ports.Release(0) // Avoid holding two long lists in memory.
	}
	parents := trunkParents{}
	all, err := c.readPorts(ctx, url.Values{}, parents)
	if err != nil {
		return portList{}, err
	}
	c.scope.setProjectPortCount(len(all))
	c.scopedPorts.Invalidate() // The filtered list must not be older than this one.
	return newPortList(all, parents), nil
}

// readPorts lists the ports that match the filters. For each trunk among them, it records the subports in parents.
func (c *Client) readPorts(ctx context.Context, filters url.Values, parents trunkParents) ([]neutron.Port, error) {
	filters["fields"] = portFields
	texts := interner{}
	return session.Convert(ctx, c.session, portListing(filters), func(listed *neutronPort) *neutron.Port {
		parents.add(listed)
		port := listed.port()
		texts.compact(&port)
		return &port
	})
}

// portListing describes a list of ports. It is restricted to the token's project, because an administrator would
// otherwise see the ports of all projects.
func portListing(query url.Values) session.Listing {
	return session.Listing{Op: opPortList, Service: network, Path: []string{"ports"}, Query: query, ProjectScoped: true}
}

func (c *Client) invalidatePorts() {
	c.ports.Invalidate()
	c.scopedPorts.Invalidate()
}

// Port implements routes.PortAPI. It updates the cached port lists with the result.
func (c *Client) Port(ctx context.Context, id string) (neutron.Port, error) {
	return c.port(ctx, session.Request{Op: opPortGet, Path: []string{"ports", id}})
}

// SetAddressPairs implements routes.PortAPI.
func (c *Client) SetAddressPairs(ctx context.Context, portID string, revision int, pairs []neutron.AddressPair) (neutron.Port, error) {
	desired := make([]body, 0, len(pairs))
	for _, pair := range pairs {
		fields := body{"ip_address": pair.IPAddress}
		setIfNotEmpty(fields, "mac_address", pair.MACAddress)
		desired = append(desired, fields)
	}
	samePairs := func(a, b neutron.Port) bool { return slices.Equal(a.AddressPairs, b.AddressPairs) }
	return c.replacePortField(ctx, portID, revision, body{"allowed_address_pairs": desired}, samePairs)
}

// SetPortGroups implements cloudapi.Cloud.
func (c *Client) SetPortGroups(ctx context.Context, portID string, revision int, groupIDs []string) error {
	sameGroups := func(a, b neutron.Port) bool { return slices.Equal(a.SecurityGroupIDs, b.SecurityGroupIDs) }
	_, err := c.replacePortField(ctx, portID, revision, body{"security_groups": append([]string{}, groupIDs...)}, sameGroups)
	return err
}

// replacePortField replaces one field of a port. It first waits for any other write by this client to the same port.
//
// The port of a new node gets its allowed address pairs and its security groups at the same time, and the first write
// would make the second fail its revision check. So if the first write left this field unchanged, as reported by same,
// the second uses the new revision number.
func (c *Client) replacePortField(ctx context.Context, id string, revision int, change body, same func(a, b neutron.Port) bool) (neutron.Port, error) {
	unlock, free := c.portLocks.TryLock(id)
	if !free {
		before := c.cachedPort(id)
		var err error
		if unlock, err = c.portLocks.Lock(ctx, id); err != nil {
			return neutron.Port{}, err
		}
		if now := c.cachedPort(id); before.Revision == revision && same(before, now) {
			revision = max(revision, now.Revision)
		}
	}
	defer unlock()
	return c.updatePort(ctx, opPortUpdate, id, &revision, change)
}

// cachedPort returns a port from the cached lists, or the zero value. It makes no API call.
func (c *Client) cachedPort(id string) neutron.Port {
	all, _ := c.ports.Peek(time.Hour)
	own, _ := c.scopedPorts.Peek(time.Hour)
	for _, table := range []*portTable{own.table(), all.table()} {
		if at, found := table.index[id]; found {
			return table.ports[at]
		}
	}
	return neutron.Port{}
}

// DescribePort implements cloudapi.Cloud.
func (c *Client) DescribePort(ctx context.Context, portID, description string) error {
	_, err := c.updatePort(ctx, opPortDescribe, portID, nil, body{"description": description})
	return err
}

// updatePort updates a port if it still has the given revision number, or unconditionally if revision is nil. It
// invalidates the cached port lists if the outcome is unknown, or if another client has changed or deleted the port.
func (c *Client) updatePort(ctx context.Context, op session.Operation, id string, revision *int, change body) (neutron.Port, error) {
	port, err := c.port(ctx, session.Request{Op: op, Path: []string{"ports", id}, Revision: revision, Body: body{"port": change}})
	if errors.Is(err, cloud.ErrAmbiguous) || errors.Is(err, cloud.ErrBusy) || errors.Is(err, cloud.ErrNotFound) {
		c.invalidatePorts()
	}
	return port, err
}

// port makes one call that returns a port.
func (c *Client) port(ctx context.Context, r session.Request) (neutron.Port, error) {
	var resp struct {
		Port neutronPort `json:"port"`
	}
	r.Service, r.Into = network, &resp
	if err := c.session.Send(ctx, r); err != nil {
		return neutron.Port{}, err
	}
	port := resp.Port.port()
	c.ports.Update(func(all portList) portList { return all.with(port) })
	c.scopedPorts.Update(func(own clusterPorts) clusterPorts { return clusterPorts{own.with(port), own.scope} })
	return port, nil
}
