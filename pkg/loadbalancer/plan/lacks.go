package plan

import (
	"net/netip"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/tree"
)

// Lacks describes the first resource or setting that the Service requests and its load balancer is missing, or returns
// "". Only such a difference justifies a risky repair of a load balancer that serves traffic. Lacks therefore ignores
// tags, names, draining, and extra settings that the Service does not request.
//
// A listener in ERROR counts as present, because a failed update of the load balancer puts every listener in ERROR.
func Lacks(desired tree.Desired, actual tree.Actual) string {
	v := newView(desired, actual)
	if v.balancer == nil {
		return "a load balancer"
	}
	groups := changedSet(&differences{}, "", desired.Balancer.VIPSecurityGroupIDs, v.balancer.VIPSecurityGroupIDs)
	if actual.Owned && groups != nil {
		return "the security groups of the VIP"
	}
	for _, want := range lists.Pointers(desired.Balancer.Listeners) {
		if what := v.portLacks(want); what != "" {
			return what + " of port " + want.Key().String()
		}
	}
	for _, l := range v.ownListeners() {
		if !v.wanted(l) {
			return "the removal of port " + l.Key().String()
		}
	}
	return ""
}

func (v *view) portLacks(want *tree.Listener) string {
	at := v.balancer.Listener(want.Key())
	switch {
	case at == nil, at.Provisioning == tree.PendingCreate:
		return "the listener"
	case !v.usable(at):
		return "" // Another Service has the port, and a repair would not change that.
	case at.Protocol != want.Protocol:
		return "the protocol"
	case v.lacksRanges(want.Settings.AllowedCIDRs, at):
		return "the source ranges"
	case lacksListenerSetting(&want.Settings, &at.Settings):
		return "a setting"
	case want.Pool == nil:
		return ""
	case at.Pool != nil && lacksMonitor(want.Pool, at.Pool):
		return "the health monitor"
	default:
		return poolLacks(want.Pool, at.Pool)
	}
}

// sourceRangesMayDiffer reports whether a listener may allow different clients than desired. If an update of the
// listener has failed, Octavia may report a restriction that is not in effect.
func (v *view) lacksRanges(want []string, at *tree.Listener) bool {
	if want == nil || at.Settings.AllowedCIDRs == nil {
		return false
	}
	wanted, shown := v.clients(want), v.clients(at.Settings.AllowedCIDRs)
	ownUpdateFailed := at.Provisioning == tree.Failed && v.balancer.Provisioning != tree.Failed
	if ownUpdateFailed && !covers(wanted, v.clients(nil)) {
		return true
	}
	return !covers(wanted, shown) || !covers(shown, wanted)
}

// allowedPrefixes parses the allowed CIDRs of a listener. An empty list allows all clients, so it yields a /0 prefix
// for the IP family of each VIP.
func (v *view) clients(allowed []string) (ranges []netip.Prefix) {
	if len(allowed) == 0 {
		allowed = lists.Map(v.balancer.VIPs(), func(vip tree.VIP) string { return vip.Address + "/0" })
	}
	for _, cidr := range allowed {
		if prefix, err := netip.ParsePrefix(cidr); err == nil {
			ranges = append(ranges, prefix)
		}
	}
	return ranges
}

// covers reports whether each inner range lies within one of the outer ranges.
func covers(outer, inner []netip.Prefix) bool {
	listed := sets.New(outer...)
	for _, in := range inner {
		if !listed.Has(in) && !slices.ContainsFunc(outer, func(out netip.Prefix) bool { return out.Bits() <= in.Bits() && out.Overlaps(in) }) {
			return false
		}
	}
	return true
}

func lacksListenerSetting(want, at *tree.ListenerSettings) bool {
	change := listenerChange(&differences{}, want, at)
	for header, value := range change.InsertHeaders {
		if at.InsertHeaders[header] != value {
			return true
		}
	}
	if !containsAll(at.SNIContainerRefs, change.SNIContainerRefs) || turnsOn(change.HSTS) {
		return true
	}
	change.InsertHeaders, change.SNIContainerRefs, change.HSTS = nil, nil, nil
	return !reflect.ValueOf(change).IsZero()
}

// monitorMismatchAffectsTraffic reports whether the pool's health monitor differs from the desired monitor in a way
// that affects clients. A difference matters only if a member is marked as down, or if the monitor has to ask
// kube-proxy which nodes have a pod.
func lacksMonitor(want, at *tree.Pool) bool {
	asksKubeProxy := slices.ContainsFunc(want.Members, func(m tree.Member) bool { return turnsOn(m.MonitorPort) })
	if !at.HasMemberDown() && !asksKubeProxy {
		return false
	}
	if want.Monitor == nil || at.Monitor == nil {
		return (want.Monitor != nil) != (at.MonitorID != "")
	}
	d := differences{}
	monitorChange(&d, want.Monitor, at.Monitor)
	return want.Monitor.Type != at.Monitor.Type || !d.none()
}

func poolLacks(want, at *tree.Pool) string {
	if at == nil || at.Protocol != want.Protocol || at.Provisioning == tree.Failed {
		return "the pool"
	}
	change := poolChange(&differences{}, &want.Settings, &at.Settings)
	if change.Method != nil || turnsOn(change.Persistence) || turnsOn(change.TLSEnabled) {
		return "a setting"
	}
	monitored := at.MonitorID != ""
	serves := func(want, at tree.Member) bool {
		wrongCheck := monitored && differ(want.MonitorPort, at.MonitorPort)
		wronglyDrained := turnsOn(want.Weight) && at.Weight != nil && *at.Weight == 0
		inEffect := want.Target == at.Target && at.Provisioning != tree.Failed
		return inEffect && !wrongCheck && !wronglyDrained
	}
	if want.Members != nil && !slices.EqualFunc(want.Members, at.Members, serves) {
		return "the members"
	}
	return ""
}

// isNonZero reports whether a setting is non-nil and not the zero value, which would disable it.
func turnsOn[T comparable](setting *T) bool {
	var none T
	return setting != nil && *setting != none
}
