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
	// TrunkDetails names a trunk's subports at its parent port (extension trunk-details,
	// neutron/services/trunk/plugin.py), so the port list shows each subport's parent without a list of trunks.
	TrunkDetails *struct {
		SubPorts []struct {
			PortID string `json:"port_id"`
		} `json:"sub_ports"`
	} `json:"trunk_details"`
}

// portFields keeps the list of a large project small.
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
			mac = "" // Neutron fills in the port's own
		}
		out.AddressPairs = append(out.AddressPairs, neutron.AddressPair{IPAddress: pair.IPAddress, MACAddress: mac})
	}
	return out
}

// urgentAge separates two kinds of callers of Ports. One that accepts no list of this age may be looking for a port
// that nothing names yet.
const urgentAge = 5 * time.Second

// Ports implements routes.PortAPI, instances.Cloud and cloudapi.Cloud. It returns all ports of the project, with
// one exception. If the client has a scope (SetPortScope), the project has many ports outside it, and maxAge is
// urgentAge or more, it returns only
//
//   - the ports of the scope,
//   - the VIP ports of load balancers that the client has created, or read by ID, name or tag, within an hour,
//   - the ports that share a managed security group with one of these, or carry one that could not be deleted.
func (c *Client) Ports(ctx context.Context, maxAge time.Duration) ([]neutron.Port, error) {
	if maxAge < urgentAge {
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
	if c.scope.crowded() {
		c.ports.Release(0) // there is never a second long list in memory
	}
	parents := trunkParents{}
	all, err := c.readPorts(ctx, url.Values{}, parents)
	if err != nil {
		return portList{}, err
	}
	c.scope.countAll(len(all))
	c.ownPorts.Invalidate() // no caller sees an older state after this one
	return newPortList(all, parents), nil
}

// readPorts lists the ports that pass the filters, and adds their subports to parents.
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

// portListing is restricted to the token's project: an admin would see the ports of all projects.
func portListing(query url.Values) session.Listing {
	return session.Listing{Op: opPortList, Service: network, Path: []string{"ports"}, Query: query, ProjectScoped: true}
}

func (c *Client) invalidatePorts() {
	c.ports.Invalidate()
	c.ownPorts.Invalidate()
}

// Port implements routes.PortAPI. It updates the shared list with the result.
func (c *Client) Port(ctx context.Context, id string) (neutron.Port, error) {
	return c.port(ctx, session.Request{Op: opPortGet, Path: []string{"ports", id}})
}

// SetAddressPairs implements routes.PortAPI.
func (c *Client) SetAddressPairs(ctx context.Context, portID string, revision int, pairs []neutron.AddressPair) (neutron.Port, error) {
	desired := make([]body, 0, len(pairs))
	for _, pair := range pairs {
		created := body{"ip_address": pair.IPAddress}
		setText(created, "mac_address", pair.MACAddress)
		desired = append(desired, created)
	}
	samePairs := func(a, b neutron.Port) bool { return slices.Equal(a.AddressPairs, b.AddressPairs) }
	return c.replaceInTurn(ctx, portID, revision, body{"allowed_address_pairs": desired}, samePairs)
}

// SetPortGroups implements cloudapi.Cloud.
func (c *Client) SetPortGroups(ctx context.Context, portID string, revision int, groupIDs []string) error {
	sameGroups := func(a, b neutron.Port) bool { return slices.Equal(a.SecurityGroupIDs, b.SecurityGroupIDs) }
	_, err := c.replaceInTurn(ctx, portID, revision, body{"security_groups": append([]string{}, groupIDs...)}, sameGroups)
	return err
}

// replaceInTurn replaces a field of a port, after the write of this client that is under way there. A new node's port gets
// its address pairs and its groups at the same moment, and one would fail by the other's revision. So it takes the newer
// revision if that has left the field the same.
func (c *Client) replaceInTurn(ctx context.Context, id string, revision int, change body, same func(a, b neutron.Port) bool) (neutron.Port, error) {
	unlock, free := c.portTurns.TryLock(id)
	if !free {
		before := c.cachedPort(id)
		var err error
		if unlock, err = c.portTurns.Lock(ctx, id); err != nil {
			return neutron.Port{}, err
		}
		if now := c.cachedPort(id); before.Revision == revision && same(before, now) {
			revision = max(revision, now.Revision)
		}
	}
	defer unlock()
	return c.updatePort(ctx, opPortUpdate, id, &revision, change)
}

// cachedPort returns a port as the shared lists have it, or the zero value. It makes no call.
func (c *Client) cachedPort(id string) neutron.Port {
	all, _ := c.ports.Peek(time.Hour)
	own, _ := c.ownPorts.Peek(time.Hour)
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

// updatePort writes a port, if it still has that revision (nil: any revision). When the outcome is unknown, or another
// client changed the port, the shared list is invalidated.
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
	c.ownPorts.Update(func(own clusterPorts) clusterPorts { return clusterPorts{own.with(port), own.scope} })
	return port, nil
}
