package request

import (
	"fmt"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"

	"underlay/pkg/loadbalancer/setting"
)

// These limits prevent one Service from exhausting the controller's memory. Each port has its own copy of the members,
// the source ranges and some other lists. docs/reference/load-balancers.md#limitations documents the limits.
const (
	maxPorts     = 10_000
	maxListItems = 250_000 // list items, such as source ranges and tags, summed over all ports
	maxMembers   = 500_000
)

// listsCopiedPerPort are the list annotations, other than the source ranges, whose items are copied to every port.
var listsCopiedPerPort = []string{setting.SNIContainers, setting.TLSSecrets, setting.TLSVersions, setting.ALPNProtocols, setting.ListenerTags, setting.PoolTags}

// rejectOversized records that the Service exceeds a size limit. Resolve then computes only the members of its existing
// ports.
func (r *reader) rejectOversized(advice, format string, args ...any) {
	r.oversized = true
	r.Reject("spec.ports", "", "the Service is too large: "+fmt.Sprintf(format, args...), advice)
}

// checkSize rejects a Service with too many ports, endpoints or list items. It truncates oversized lists so that the
// rest of the Service can be parsed, and so must run before the ports are read.
func (r *reader) checkSize(in *Input) {
	ports := len(in.Service.Spec.Ports)
	if ports > maxPorts {
		r.rejectOversized("split it into several Services", "it has %d ports, and the limit is %d", ports, maxPorts)
	}
	if UsesPodMembers(in.Service) {
		targets, members := countPodMembers(in)
		if ports = max(ports, targets); members > maxMembers {
			r.rejectOversized("split it into several Services", "its ports have %d endpoints in total, and the limit is %d", members, maxMembers)
			in.Endpoints = nil
		}
	}
	entries := r.maxListItemsPerPort(in.Service)
	if ports*entries <= maxListItems {
		return
	}
	r.rejectOversized("merge ranges, or split it into several Services",
		"%d ports with %d source ranges, certificates and tags each result in %d entries, and the limit is %d", ports, entries, ports*entries, maxListItems)
	for _, name := range listsCopiedPerPort {
		if items := setting.SplitCommas(r.Values[setting.Prefix+name]); len(items) > 0 {
			r.Values[setting.Prefix+name] = items[0][:min(len(items[0]), setting.MaxTextLength)]
		}
	}
}

// checkNodeMemberCount rejects a Service whose ports and nodes would result in too many members.
func (r *reader) checkNodeMemberCount(request *Request) {
	ports := 0
	for i := range request.Ports {
		if !request.Ports[i].UsesPodMembers {
			ports++
		}
	}
	nodes := min(len(request.Nodes.Selected), request.Members.Limit)
	if members := ports * nodes; members > maxMembers {
		r.rejectOversized("choose fewer nodes with "+setting.NodeSelector+", or split it into several Services",
			"%d ports with %d nodes each result in %d members, and the limit is %d", ports, nodes, members, maxMembers)
	}
}

// countPodMembers returns two counts from the Service's EndpointSlices. targets is the number of distinct pairs of port
// name and port number. members is the total number of pool members: one for each port of each endpoint.
func countPodMembers(in *Input) (targets, members int) {
	type target struct {
		name   string
		number int32
	}
	all := sets.New[target]()
	for _, slice := range in.Endpoints {
		members += len(slice.Ports) * len(slice.Endpoints)
		for _, port := range slice.Ports {
			all.Insert(target{ptr.Deref(port.Name, ""), ptr.Deref(port.Port, 0)})
		}
	}
	return len(all), members
}

// maxListItemsPerPort returns the maximum number of list items, such as source ranges, that one port can get from
// Service-wide settings. Lists set directly in Octavia count too, because a new port can inherit them.
func (r *reader) maxListItemsPerPort(service *v1.Service) int {
	entries := len(service.Spec.LoadBalancerSourceRanges)
	if entries == 0 {
		entries = countItems(r.Values[setting.SourceRanges])
	}
	for _, name := range listsCopiedPerPort {
		entries += countItems(r.Values[setting.Prefix+name])
	}
	longest := map[string]int{}
	for _, group := range r.LastApplied.ManualSettingsFor(ServiceOf(service).String()).GroupByNameAndValue() {
		longest[group.Name] = max(longest[group.Name], countItems(group.Value)-1) // a single value does not count as a list
	}
	for _, items := range longest {
		entries += items
	}
	return entries
}

// countItems counts the items of a list that is separated by commas or white space. The result is at least the list's
// length divided by MaxTextLength, so that one huge item cannot evade the size limit.
func countItems(list string) int {
	return max(len(strings.Fields(strings.ReplaceAll(list, ",", " "))), len(list)/setting.MaxTextLength)
}
