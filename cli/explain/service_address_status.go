package explain

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/loadbalancer/spec"
)

// isForeignAddress reports whether an address in the Service's status neither belongs to its load balancer, nor is the
// one that the controller manager has published.
func (f *serviceFacts) isForeignAddress(address string) bool {
	published := f.service.Annotations[spec.LoadBalancerAddress]
	if len(f.vips()) == 0 || sameAddress(address, published) || slices.Contains(f.publicAddresses(), canonicalAddress(address)) {
		return false
	}
	hasOwnAddress := f.internal() || slices.ContainsFunc(lists.Pointers(f.floatingIPs.Value), f.pointsToVIP)
	return hasOwnAddress || published != "" && loadbalancer.OtherStatusWriter(f.service) != ""
}

// foreignAddressHop returns the hop for an address for which isForeignAddress is true.
func (f *serviceFacts) foreignAddressHop(address string) Hop {
	evidence := "the status has " + address + ", but the load balancer has " + strings.Join(f.publicAddresses(), ", ")
	if writer := loadbalancer.OtherStatusWriter(f.service); writer != "" {
		return broken(hopAddress, evidence, "Another controller, "+text.Short(writer)+", has written an address to the Service's status that does not belong to its load balancer.",
			f.statusWriterFix()...)
	}
	return broken(hopAddress, evidence, "The Service's status has an address that does not belong to its load balancer. Either another controller has written it, or it is out of date.",
		append(f.statusWriterFix(), f.controllerFix()...)...)
}

func (f *serviceFacts) statusWriterFix() []text.Command {
	return []text.Command{
		text.Commandf("kubectl -n %s get service %s --show-managed-fields -o yaml", f.service.Namespace, f.service.Name), seeManual(manualStatusWriter),
	}
}

// recentAddressesHop checks what the controller manager has recorded about a status that is correct at the moment:
// another controller may keep overwriting it, or it may have had another address.
func (f *serviceFacts) recentAddressesHop() Hop {
	ready := meta.FindStatusCondition(f.service.Status.Conditions, loadbalancer.ConditionReady)
	if ready != nil && ready.Reason == signals.StatusOverwritten.Reason {
		return broken(hopAddress, "another controller keeps overwriting the status", "The controller manager reports: "+oneLine(ready.Message), f.statusWriterFix()...).asIndependentFault()
	}
	var evidence, causes []string
	for _, change := range loadbalancer.AddressChangesOf(f.service, f.now) {
		evidence = append(evidence, change.New+" has replaced "+change.Old)
		causes = append(causes, change.String()+". Update DNS records and clients that use "+change.Old+".")
	}
	if len(causes) == 0 {
		return ok(hopAddress)
	}
	return broken(hopAddress, strings.Join(evidence, "; "), strings.Join(causes, " "), seeManual(manualAddressChanged)).asWarning()
}
