package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"

	v1 "k8s.io/api/core/v1"
	cloudprovider "k8s.io/cloud-provider"
	cloudproviderapi "k8s.io/cloud-provider/api"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/nodestate"
	"underlay/pkg/instances"
)

// nodeAddressStops returns the addresses that initialized nodes would lose. It writes nothing. With an error, it returns
// what it found for the other nodes.
func nodeAddressStops(ctx context.Context, api instances.Cloud, nodes []*v1.Node, options instances.Options) (stops []string, unread error) {
	provider := instances.New(api, func() []*v1.Node { return nodes }, noWrites{}, nil, options)
	for _, node := range nodes {
		if nodestate.Uninitialized(node) {
			continue
		}
		metadata, err := provider.InstanceMetadata(ctx, node)
		switch {
		case errors.Is(err, cloudprovider.InstanceNotFound):
		case errors.Is(err, cloud.ErrUnavailable): // each further node would wait as long
			return stops, err
		case err != nil:
			unread = err
		default:
			stops = append(stops, addressStops(node, metadata.NodeAddresses)...)
		}
	}
	return stops, unread
}

func addressStops(node *v1.Node, desired []v1.NodeAddress) []string {
	if len(desired) == 0 { // the framework then leaves the node alone
		return nil
	}
	var stops []string
	for _, address := range lists.Unique(ipsOf(node.Status.Addresses)) {
		if !slices.Contains(ipsOf(desired), address) {
			stops = append(stops, fmt.Sprintf("Node %s would lose its address %s.", node.Name, address))
		}
	}
	// The framework puts the kubelet's --node-ip first.
	if len(stops) > 0 || node.Annotations[cloudproviderapi.AnnotationAlphaProvidedIPAddr] != "" {
		return stops
	}
	before, after := primaryOf(node.Status.Addresses), primaryOf(desired)
	return when(before != "" && before != after, fmt.Sprintf("Node %s would no longer have %s as its first InternalIP.", node.Name, before))
}

func ipsOf(addresses []v1.NodeAddress) []string {
	ips := lists.Filter(addresses, func(a v1.NodeAddress) bool { return a.Type == v1.NodeInternalIP || a.Type == v1.NodeExternalIP })
	return lists.Map(ips, func(a v1.NodeAddress) string { return a.Address })
}

func primaryOf(addresses []v1.NodeAddress) string {
	if first := lists.First(addresses, func(a v1.NodeAddress) bool { return a.Type == v1.NodeInternalIP }); first != nil {
		return first.Address
	}
	return ""
}

// noWrites is the instances.Writer of a preview.
type noWrites struct{}

// SetTaints does nothing.
func (noWrites) SetTaints(context.Context, *v1.Node, []v1.Taint) error { return nil }

// SetLabels does nothing.
func (noWrites) SetLabels(context.Context, *v1.Node, map[string]string) error { return nil }
