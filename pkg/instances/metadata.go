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
	"underlay/internal/nodeidentity"
	"underlay/internal/nodestate"
	"underlay/internal/poll"
)

// During an outage of the cloud, InstanceMetadata retries for a new Node every outageRetryInterval, for at most
// outageRetryTimeout. The framework's own retries would have growing delays of up to a quarter of an hour.
const (
	outageRetryTimeout  = 2 * time.Minute
	outageRetryInterval = 5 * time.Second
)

// InstanceMetadata returns the provider ID, addresses and labels of the Node's server. If there is no such server, the
// error wraps cloudprovider.InstanceNotFound.
//
// A Node that this process does not manage is skipped, in one of the two ways that the framework offers
// (controllers/node/node_controller.go). For an uninitialized Node the result is nil without an error, which makes
// syncNode skip it, so that its own provider can initialize it. For an initialized Node, nil would make
// UpdateNodeStatus panic, so the result is metadata without addresses, which UpdateNodeStatus skips.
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
	for began := time.Now(); nodestate.Uninitialized(node) && errors.Is(err, cloud.ErrUnavailable); {
		timedOut := time.Since(began) >= outageRetryTimeout
		if timedOut || poll.Sleep(ctx, outageRetryInterval) != nil {
			break
		}
		found, err = i.readMetadata(ctx, node)
	}
	return found, err
}

// readMetadata makes one attempt to read the Node's metadata from Nova and Neutron. It also updates the Node's labels.
func (i *Instances) readMetadata(ctx context.Context, node *v1.Node) (*cloudprovider.InstanceMetadata, error) {
	server, maxPortListAge, err := i.findServer(ctx, node)
	if err != nil {
		return nil, fmt.Errorf("find the server of node %s: %w", node.Name, err)
	}
	i.events.Reset(node, eventServerNotFound.Reason, eventAmbiguous.Reason)
	i.rememberMatch(node, server)
	i.warnIfServerReplaced(ctx, node, server)
	if node.Spec.ProviderID == "" && !nodestate.Uninitialized(node) {
		i.recordEvent(ctx, node, eventNotInitialized,
			"The kubelet runs without --cloud-provider=external, so the node gets no provider ID, instance type or zone from its server %s.", server.ID)
	}
	if server.Status == statusUnknown {
		return i.metadataInUnreachableCell(node, server)
	}
	nics, err := i.nics(ctx, server, maxPortListAge)
	if err != nil {
		return nil, fmt.Errorf("read the addresses of node %s: %w", node.Name, err)
	}
	i.syncLabels(ctx, node, server)
	return i.buildMetadata(ctx, node, server, i.withLastKnownSubports(node, server, nics))
}

// findServer returns the Node's server. It also returns how old the port list may be when the caller looks up that
// server's ports.
func (i *Instances) findServer(ctx context.Context, node *v1.Node) (*Server, time.Duration, error) {
	if server := i.getServerInLargeProject(ctx, node); server != nil {
		return server, listCacheTTL, nil
	}
	return i.findServerInLists(ctx, node)
}

// getServerInLargeProject reads the server of an initialized Node with a GET, if that is cheaper than listing all
// servers because most servers in the project are not Nodes. It returns nil if listing is cheaper, if the GET fails, if
// Nova's data is incomplete, or if the server's ID differs from the Node's system UUID. The caller then searches the
// shared server list.
func (i *Instances) getServerInLargeProject(ctx context.Context, node *v1.Node) *Server {
	id := nodeidentity.Of(node).FromProviderID
	if id == "" || nodestate.Uninitialized(node) || systemUUIDDiffers(node, []string{id}) {
		return nil
	}
	// Check for a cached server list first, because readingEachServerIsCheaper has to list all Nodes.
	if _, recent := i.servers.Peek(listCacheTTL); recent || !i.readingEachServerIsCheaper() {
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

// findServerInLists searches the shared server list for the Node's server. If the server is missing, incomplete or not
// clearly identified, it searches a newer list. If the server is still missing, it sends a GET for the provider ID,
// because a list may lack servers that exist. Like findServer, it also returns how old the port list may be.
func (i *Instances) findServerInLists(ctx context.Context, node *v1.Node) (*Server, time.Duration, error) {
	var found *Server
	var matchErr error
	for attempt := range 2 {
		age := listCacheTTL
		if attempt > 0 {
			// The second attempt needs a server list that is recent enough to contain the Node's server. If the first attempt
			// has just read such a list, it is reused.
			age = maxListAgeForRetry(node)
		}
		listed, err := i.servers.Get(ctx, age)
		if err != nil {
			return nil, 0, err
		}
		if found, matchErr = listed.find(node); matchErr != nil {
			continue
		}
		if attempt == 0 && matchesNameOnly(node, found) {
			continue
		}
		if found != nil && isComplete(found) {
			return found, age, nil
		}
	}
	if matchErr != nil {
		return nil, 0, i.warnAmbiguous(ctx, node, matchErr)
	}
	if found != nil {
		return found, freshListAge, nil
	}
	if node.Spec.ProviderID == "" {
		i.recordEvent(ctx, node, eventServerNotFound,
			"No server in the project has the system UUID %q or the name %q.",
			node.Status.NodeInfo.SystemUUID, node.Name)
		return nil, 0, fmt.Errorf("by system UUID %q and by name: %w", node.Status.NodeInfo.SystemUUID, cloudprovider.InstanceNotFound)
	}
	found, err := i.getServerByProviderID(ctx, node)
	return found, freshListAge, err
}

// getServerByProviderID reads the server of a Node with a provider ID.
func (i *Instances) getServerByProviderID(ctx context.Context, node *v1.Node) (*Server, error) {
	ids, err := i.candidateIDs(ctx, node)
	if err != nil {
		return nil, err
	}
	lookup, err := i.lookUpFirstExisting(ctx, ids)
	if err != nil {
		return nil, err
	}
	if lookup.server == nil {
		return nil, fmt.Errorf("by %s: %w", node.Spec.ProviderID, cloudprovider.InstanceNotFound)
	}
	return lookup.server, nil
}

// warnAmbiguous records an event if err says that several servers have the Node's name. It returns err unchanged.
func (i *Instances) warnAmbiguous(ctx context.Context, node *v1.Node, err error) error {
	var ambiguous *ambiguousError
	if errors.As(err, &ambiguous) {
		i.recordEvent(ctx, node, eventAmbiguous, "%d servers have this node's name: %s. Underlay cannot determine which one runs the node.",
			len(ambiguous.ids), strings.Join(ambiguous.ids, ", "))
	}
	return err
}

// metadataInUnreachableCell returns the metadata of a server in a cell that Nova cannot reach. An initialized Node gets
// metadata without addresses, so it keeps its current addresses. For a new Node the result is an error, and the
// framework retries.
func (i *Instances) metadataInUnreachableCell(node *v1.Node, server *Server) (*cloudprovider.InstanceMetadata, error) {
	if nodestate.Uninitialized(node) {
		return nil, fmt.Errorf("read server %s of node %s: its cell cannot be reached", server.ID, node.Name)
	}
	return &cloudprovider.InstanceMetadata{ProviderID: i.providerID(server)}, nil
}

// nics returns the server's interfaces from a port list at most maxAge old.
func (i *Instances) nics(ctx context.Context, server *Server, maxAge time.Duration) ([]nic, error) {
	ports, err := i.ports.Get(ctx, maxAge)
	if err == nil && len(ports.ofServer(server.ID)) == 0 && !slices.Contains(ports.queriedServerIDs, server.ID) {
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

// buildMetadata assembles the Node's metadata from its server and interfaces. It returns an error for a new Node that
// would get no IP address, because nobody would notice the missing address once the Node is initialized.
func (i *Instances) buildMetadata(ctx context.Context, node *v1.Node, server *Server, nics []nic) (*cloudprovider.InstanceMetadata, error) {
	addrs := nodeAddresses(server, nics, i.addressSelector, node.Status.Addresses)
	if kept := retainedAddresses(server, nics, i.addressSelector, node.Status.Addresses); len(kept) > 0 {
		i.recordEvent(ctx, node, eventAddressesKept,
			"The node keeps %s, although internal-network-name or public-network-name in [Networking] matches none of its server's networks.", strings.Join(kept, ", "))
	}
	if !hasIP(addrs) {
		i.recordEvent(ctx, node, eventNoAddress, "Server %s (%s, %s) has no address that is usable as a node address.", server.Name, server.ID, server.Status)
		if nodestate.Uninitialized(node) {
			return nil, fmt.Errorf("initialize node %s: server %s has no usable address (status %s)", node.Name, server.ID, server.Status)
		}
		addrs = nil
	} else {
		i.events.Reset(node, eventNoAddress.Reason)
		i.warnIfNodeIPUnknown(ctx, node, addrs)
		addrs = withHostname(addrs, node, server)
	}
	klog.FromContext(ctx).V(4).Info("Resolved node metadata", "node", node.Name, "server", server.ID, "addresses", addrs)
	return &cloudprovider.InstanceMetadata{
		ProviderID:       i.providerID(server),
		InstanceType:     cloud.LabelValue(server.FlavorName),
		NodeAddresses:    addrs,
		Zone:             cloud.LabelValue(server.Zone),
		Region:           cloud.LabelValue(i.Region),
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

// withHostname adds a Hostname address if neither the server's metadata nor the Node's status has one. The address is
// Nova's hostname or, if Nova reports none, the server's name. The kubelet's own Hostname is never replaced, because by
// default the API server prefers that address to reach the kubelet.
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

// warnIfNodeIPUnknown records an event if the kubelet's --node-ip is not among the addresses. The framework refuses to
// update the Node's addresses in that case, but reports the problem only in its log.
func (i *Instances) warnIfNodeIPUnknown(ctx context.Context, node *v1.Node, addrs []v1.NodeAddress) {
	provided := node.Annotations[cloudproviderapi.AnnotationAlphaProvidedIPAddr]
	for _, ip := range splitList([]string{provided}) {
		found := slices.ContainsFunc(addrs, func(a v1.NodeAddress) bool { return sameIP(a.Address, ip) })
		if !found {
			i.recordEvent(ctx, node, eventNodeIPNotOnServer, "The kubelet's --node-ip %s is not one of the server's addresses: %s.", ip, joinIPs(addrs))
			return
		}
	}
	i.events.Reset(node, eventNodeIPNotOnServer.Reason)
}
