package openstack

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/gophercloud/gophercloud/v2"

	"underlay/internal/cloud"
	"underlay/pkg/instances"
	"underlay/pkg/openstack/session"
)

var _ instances.Cloud = (*Client)(nil)

// Operations on servers (https://docs.openstack.org/api-ref/compute/#servers-servers).
var (
	opServerList  = session.Operation{Name: "server_list", Method: http.MethodGet}
	opServerGet   = session.Operation{Name: "server_get", Method: http.MethodGet}
	opServerProbe = session.Operation{Name: "server_probe", Method: http.MethodGet}
)

// novaServer has the fields of a server that we read. A server in an unreachable cell has only an ID and the status
// UNKNOWN.
type novaServer struct {
	ID         string            `json:"id"`
	Name       string            `json:"name"`
	Status     string            `json:"status"`
	VMState    string            `json:"OS-EXT-STS:vm_state"`
	PowerState int               `json:"OS-EXT-STS:power_state"`
	TaskState  json.RawMessage   `json:"OS-EXT-STS:task_state"` // null means no task; absent means unknown
	HostStatus string            `json:"host_status"`
	Locked     bool              `json:"locked"`
	Updated    string            `json:"updated"`
	Zone       string            `json:"OS-EXT-AZ:availability_zone"`
	Hostname   string            `json:"OS-EXT-SRV-ATTR:hostname"`
	HostID     string            `json:"hostId"`
	AccessIPv4 string            `json:"accessIPv4"`
	AccessIPv6 string            `json:"accessIPv6"`
	Metadata   map[string]string `json:"metadata"`
	Addresses  novaAddresses     `json:"addresses"`
	Flavor     struct {
		// Name is set from microversion 2.47 on, ID before that.
		Name string `json:"original_name"`
		ID   string `json:"id"`
	} `json:"flavor"`
}

// novaAddresses keeps the order of Nova's JSON object: networks and their addresses are listed in the order of the
// server's interfaces (nova/api/openstack/common.py, get_networks_for_instance_from_nw_info).
type novaAddresses []instances.Address

// UnmarshalJSON implements json.Unmarshaler.
func (all *novaAddresses) UnmarshalJSON(text []byte) error {
	*all = nil
	object := json.NewDecoder(bytes.NewReader(text))
	if first, err := object.Token(); err != nil || first != json.Delim('{') {
		return err // null has no addresses
	}
	for object.More() {
		key, err := object.Token()
		if err != nil {
			return err
		}
		network, _ := key.(string)
		var listed []struct {
			Address string `json:"addr"`
			Type    string `json:"OS-EXT-IPS:type"`
			MAC     string `json:"OS-EXT-IPS-MAC:mac_addr"`
		}
		if err := object.Decode(&listed); err != nil {
			return fmt.Errorf("read the addresses on network %q: %w", network, err)
		}
		for _, a := range listed {
			*all = append(*all, instances.Address{Network: network, MAC: a.MAC, Address: a.Address, Floating: a.Type == "floating"})
		}
	}
	return nil
}

// toInstanceServer converts the server. It uses the flavor's ID as FlavorName if Nova does not report the name.
func (s novaServer) toInstanceServer() instances.Server {
	out := instances.Server{
		ID: s.ID, Name: s.Name, Status: s.Status, Zone: s.Zone, Hostname: s.Hostname, FlavorName: s.Flavor.Name,
		HostID: s.HostID, AccessIPv4: s.AccessIPv4, AccessIPv6: s.AccessIPv6, Metadata: s.Metadata, Addresses: s.Addresses,
		VMState: s.VMState, PowerState: s.PowerState, HostStatus: s.HostStatus, Locked: s.Locked,
	}
	if task := new(string); json.Unmarshal(s.TaskState, task) == nil {
		out.TaskState = task
	}
	if updated, err := time.Parse(time.RFC3339, s.Updated); err == nil {
		out.Updated = updated
	}
	if out.FlavorName == "" {
		out.FlavorName = s.Flavor.ID
	}
	return out
}

// Servers implements instances.Cloud.
func (c *Client) Servers(ctx context.Context, maxAge time.Duration) ([]instances.Server, error) {
	return c.servers.Get(ctx, maxAge)
}

// listServers reads the servers of the token's project. It sets no limit: Nova returns as many per page as its operator
// allows, a thousand by default, and shows the servers of an unreachable cell only in requests without a limit
// (https://docs.openstack.org/api-guide/compute/down_cells.html).
func (c *Client) listServers(ctx context.Context) ([]instances.Server, error) {
	ctx, call := c.session.Begin(ctx, opServerList)
	var all []novaServer
	err := c.session.With(ctx, compute, func(nova *gophercloud.ServiceClient) (err error) {
		all, err = session.List[novaServer](ctx, nova, "servers/detail", url.Values{}, "servers")
		return err
	})
	if err != nil {
		return nil, call.ListError(err)
	}
	out := make([]instances.Server, 0, len(all))
	for _, server := range all {
		out = append(out, server.toInstanceServer())
	}
	return out, nil
}

// Server implements instances.Cloud. It returns cloud.ErrNotFound only for a 404 from Nova itself. A 404 from a proxy
// is cloud.ErrUnavailable.
func (c *Client) Server(ctx context.Context, id string) (instances.Server, error) {
	ctx, call := c.session.Begin(ctx, opServerGet)
	if err := session.CheckID(id); err != nil {
		return instances.Server{}, call.Classify(err)
	}
	var body struct{ Server novaServer }
	err := c.session.With(ctx, compute, func(nova *gophercloud.ServiceClient) error {
		return session.Get(ctx, nova, nova.ServiceURL("servers", id), &body)
	})
	if err != nil {
		return instances.Server{}, serverError(call.Classify(err))
	}
	if body.Server.ID == "" {
		return instances.Server{}, call.Classify(errors.New("the response has no server"))
	}
	return body.Server.toInstanceServer(), nil
}

// serverError distinguishes a deleted server from a path that Nova does not serve. Only the 404 for a deleted server
// has the fault name itemNotFound (nova/api/openstack/wsgi.py, Fault). The difference matters because the Node of a
// deleted server is removed.
func serverError(err error) error {
	var cloudErr *cloud.Error
	if errors.As(err, &cloudErr) && errors.Is(cloudErr.Class, cloud.ErrNotFound) && cloudErr.Type != "itemNotFound" {
		cloudErr.Class = cloud.ErrUnavailable
	}
	return err
}

// Readable implements instances.Cloud: it checks that Nova can list the project's servers, with a limit of one.
func (c *Client) Readable(ctx context.Context) error {
	ctx, call := c.session.Begin(ctx, opServerProbe)
	err := c.session.With(ctx, compute, func(nova *gophercloud.ServiceClient) error {
		_, _, err := session.Page[struct{ ID string }](ctx, nova, "servers?limit=1", "servers")
		return err
	})
	return call.ListError(err)
}
