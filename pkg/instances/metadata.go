package instances

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	cloudprovider "k8s.io/cloud-provider"
	cloudproviderapi "k8s.io/cloud-provider/api"
	"k8s.io/klog/v2"

	"underlay/internal/cloud"
	"underlay/internal/label"
	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
	"underlay/internal/poll"
)

// outageWait is how long a new Node waits for the cloud to answer, retrying every outagePoll. The framework would retry
// with growing delays, up to a quarter of an hour.
const (
	outageWait = 2 * time.Minute
	outagePoll = 5 * time.Second
)

// InstanceMetadata describes the Node's server. It wraps
// cloudprovider.InstanceNotFound when there is none.
//
// A Node that is not ours is left alone, in the two ways that the framework
// offers (controllers/node/node_controller.go): while it is uninitialized, nil
// without an error makes syncNode skip it, so that whoever it belongs to
// initializes it; afterwards nil would panic UpdateNodeStatus, and metadata
// without addresses makes it skip the Node.
func (i *Instances) InstanceMetadata(ctx context.Context, node *v1.Node) (*cloudprovider.InstanceMetadata, error) {
	i.forgetDeletedNodes()
	if err := i.checkManaged(node); err != nil {
		i.logUnmanaged(ctx, node, err)
		if nodestate.Uninitialized(node) {
			return nil, nil
		}
		return &cloudprovider.InstanceMetadata{ProviderID: node.Spec.ProviderID}, nil
	}
	found, err := i.readMetadata(ctx, node)
	for began := time.Now(); nodestate.Uninitialized(node) && errors.Is(err, cloud.ErrUnavailable) && time.Since(began) < outageWait && poll.Sleep(ctx, outagePoll) == nil; {
		found, err = i.readMetadata(ctx, node)
	}
	return found, err
}

// readMetadata asks Nova and Neutron about the Node's server.
func (i *Instances) readMetadata(ctx context.Context, node *v1.Node) (*cloudprovider.InstanceMetadata, error) {
	server, age, err := i.findServer(ctx, node)
	if err != nil {
		return nil, fmt.Errorf("find the server of node %s: %w", node.Name, err)
	}
	i.events.Reset(node, eventUnmatched.Reason, eventAmbiguous.Reason)
	i.rememberMatch(node, server)
	i.warnIfServerReplaced(ctx, node, server)
	if node.Spec.ProviderID == "" && !nodestate.Uninitialized(node) {
		i.event(ctx, node, eventUntainted,
			"The kubelet runs without --cloud-provider=external, so the node gets no provider ID, instance type or zone from its server %s.", server.ID)
	}
	if server.Status == statusUnknown {
		return i.metadataOfUnreachable(node, server)
	}
	nics, err := i.nics(ctx, server, age)
	if err != nil {
		return nil, fmt.Errorf("read the addresses of node %s: %w", node.Name, err)
	}
	i.syncLabels(ctx, node, server)
	return i.buildMetadata(ctx, node, server, i.withLastKnownSubports(node, server, nics))
}

// findServer returns the server, and how old the port list may be.
func (i *Instances) findServer(ctx context.Context, node *v1.Node) (*Server, time.Duration, error) {
	if server := i.getKnownServer(ctx, node); server != nil {
		return server, listCacheTTL, nil
	}
	return i.searchServer(ctx, node)
}

// getKnownServer reads the server of an initialized Node with a GET, where the project has many servers of others. It
// returns nil if anything is unusual, which is for the list to decide.
func (i *Instances) getKnownServer(ctx context.Context, node *v1.Node) *Server {
	id := nodeidentity.Of(node).FromProviderID
	if id == "" || nodestate.Uninitialized(node) || systemUUIDDiffers(node, []string{id}) {
		return nil
	}
	if _, recent := i.servers.Peek(listCacheTTL); recent || !i.serversAreCrowded() { // in this order, since the latter lists all Nodes
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, serverTimeout)
	defer cancel()
	server, err := i.cloud.Server(ctx, id)
	if err != nil || !isComplete(&server) {
		return nil
	}
	return &server
}

// searchServer finds the server in the shared list; if it is not there or not ready, in a newer one; finally, by
// provider ID, with a GET, since a list may lack what exists.
func (i *Instances) searchServer(ctx context.Context, node *v1.Node) (*Server, time.Duration, error) {
	var found *Server
	var unclear error
	for attempt := range 2 {
		age := listCacheTTL
		if attempt > 0 {
			age = newerList(node) // as of now: the first attempt may have read such a list
		}
		listed, err := i.servers.Get(ctx, age)
		if err != nil {
			return nil, 0, err
		}
		if found, unclear = listed.find(node); unclear != nil {
			continue
		}
		if attempt == 0 && matchesNameOnly(node, found) {
			continue
		}
		if found != nil && isComplete(found) {
			return found, age, nil
		}
	}
	if unclear != nil {
		return nil, 0, i.recordAmbiguous(ctx, node, unclear)
	}
	if found != nil {
		return found, recheckAge, nil
	}
	if node.Spec.ProviderID == "" {
		i.event(ctx, node, eventUnmatched,
			"No server in the project has the system UUID %q or the name %q.",
			node.Status.NodeInfo.SystemUUID, node.Name)
		return nil, 0, fmt.Errorf("by system UUID %q and by name: %w", node.Status.NodeInfo.SystemUUID, cloudprovider.InstanceNotFound)
	}
	found, err := i.getServer(ctx, node)
	return found, recheckAge, err
}

// getServer reads the server of a Node with a provider ID.
func (i *Instances) getServer(ctx context.Context, node *v1.Node) (*Server, error) {
	ids, err := i.candidateIDs(ctx, node)
	if err != nil {
		return nil, err
	}
	lookup, err := i.lookUpAny(ctx, ids)
	if err != nil {
		return nil, err
	}
	if lookup.server == nil {
		return nil, fmt.Errorf("by %s: %w", node.Spec.ProviderID, cloudprovider.InstanceNotFound)
	}
	return lookup.server, nil
}

// recordAmbiguous records an event about several servers with the Node's name.
func (i *Instances) recordAmbiguous(ctx context.Context, node *v1.Node, err error) error {
	var ambiguous *ambiguousError
	if errors.As(err, &ambiguous) {
		i.event(ctx, node, eventAmbiguous, "%d servers have this node's name: %s. Underlay cannot determine which one runs the node.",
			len(ambiguous.ids), strings.Join(ambiguous.ids, ", "))
	}
	return err
}

// metadataOfUnreachable returns the metadata of a server in an unreachable cell: the Node keeps its addresses; a new
// one has to wait.
func (i *Instances) metadataOfUnreachable(node *v1.Node, server *Server) (*cloudprovider.InstanceMetadata, error) {
	if nodestate.Uninitialized(node) {
		return nil, fmt.Errorf("read server %s of node %s: its cell cannot be reached", server.ID, node.Name)
	}
	return &cloudprovider.InstanceMetadata{ProviderID: i.providerID(server)}, nil
}

// nics returns the server's interfaces from a port list at most maxAge old.
func (i *Instances) nics(ctx context.Context, server *Server, maxAge time.Duration) ([]nic, error) {
	ports, err := i.ports.Get(ctx, maxAge)
	if err == nil && len(ports.byDevice[server.ID]) == 0 && !slices.Contains(ports.queriedServerIDs, server.ID) {
		ports, err = i.ports.Get(ctx, 0)
	}
	if err != nil {
		return nil, err
	}
	if !ports.hasSubports(server) {
		return ports.nics(server, nil), nil
	}
	servers, err := i.servers.Get(ctx, listCacheTTL)
	if err != nil {
		return nil, err
	}
	return ports.nics(server, servers), nil
}

// buildMetadata builds the metadata. A Node is not initialized without an address, because the omission would go
// unnoticed.
func (i *Instances) buildMetadata(ctx context.Context, node *v1.Node, server *Server, nics []nic) (*cloudprovider.InstanceMetadata, error) {
	addrs := nodeAddresses(server, nics, i.addressSelector, node.Status.Addresses)
	if kept := retainedAddresses(server, nics, i.addressSelector, node.Status.Addresses); len(kept) > 0 {
		i.event(ctx, node, eventAddressesKept,
			"The node keeps %s, although internal-network-name or public-network-name in [Networking] matches none of its server's networks.", strings.Join(kept, ", "))
	}
	if !hasIP(addrs) {
		i.event(ctx, node, eventNoAddress, "Server %s (%s, %s) has no address that is usable as a node address.", server.Name, server.ID, server.Status)
		if nodestate.Uninitialized(node) {
			return nil, fmt.Errorf("initialize node %s: server %s has no usable address (status %s)", node.Name, server.ID, server.Status)
		}
		addrs = nil
	} else {
		i.events.Reset(node, eventNoAddress.Reason)
		i.checkNodeIP(ctx, node, addrs)
		addrs = withHostname(addrs, node, server)
	}
	klog.FromContext(ctx).V(4).Info("Resolved node metadata", "node", node.Name, "server", server.ID, "addresses", addrs)
	return &cloudprovider.InstanceMetadata{
		ProviderID:       i.providerID(server),
		InstanceType:     label.Value(server.FlavorName),
		NodeAddresses:    addrs,
		Zone:             label.Value(server.Zone),
		Region:           label.Value(i.Region),
		AdditionalLabels: hostLabels(server),
	}, nil
}

// providerID returns the provider ID for a Node on the server.
func (i *Instances) providerID(server *Server) string {
	id := nodeidentity.ProviderID{Server: server.ID}
	if i.RegionalProviderID {
		id.Region = i.Region
	}
	return id.String()
}

// withHostname adds Nova's hostname, else the server's name, as the Hostname
// address when neither the server's metadata nor the kubelet gives one. The
// kubelet's own is never replaced: the API server's default order of
// preference for reaching kubelets begins with Hostname.
func withHostname(addrs []v1.NodeAddress, node *v1.Node, server *Server) []v1.NodeAddress {
	isHostname := func(a v1.NodeAddress) bool { return a.Type == v1.NodeHostName }
	if slices.ContainsFunc(addrs, isHostname) || slices.ContainsFunc(node.Status.Addresses, isHostname) {
		return addrs
	}
	name := server.Hostname
	if name == "" {
		name = server.Name
	}
	return append(addrs, v1.NodeAddress{Type: v1.NodeHostName, Address: name})
}

// checkNodeIP records an event if the server does not have the kubelet's --node-ip. The framework refuses it, and only
// logs that.
func (i *Instances) checkNodeIP(ctx context.Context, node *v1.Node, addrs []v1.NodeAddress) {
	provided := node.Annotations[cloudproviderapi.AnnotationAlphaProvidedIPAddr]
	for _, ip := range splitList([]string{provided}) {
		found := slices.ContainsFunc(addrs, func(a v1.NodeAddress) bool { return sameIP(a.Address, ip) })
		if !found {
			i.event(ctx, node, eventForeignNodeIP, "The kubelet's --node-ip %s is not one of the server's addresses: %s.", ip, joinIPs(addrs))
			return
		}
	}
	i.events.Reset(node, eventForeignNodeIP.Reason)
}
