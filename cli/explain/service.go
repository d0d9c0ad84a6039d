package explain

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/rights"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/access"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// These are the hops of a Service. Its path also includes hopRouter and hopController.
const (
	hopAddress   = "address"
	hopVIP       = "VIP port"
	hopBalancer  = "load balancer"
	hopListeners = "listeners"
	hopPools     = "pools"
	hopMembers   = "members"
	hopNodes     = "nodes"
	hopGroups    = "security groups"
	hopNodePorts = "NodePorts"
	hopProxy     = "kube-proxy"
	hopNodeToPod = "node to pod"
	hopPolicy    = "NetworkPolicy"
	hopPods      = "pods"
	hopPlan      = "plan"
)

// stuckAfter is how long the cloud may work on one change before it is considered stuck.
const stuckAfter = 10 * time.Minute

// chain checks every hop. It is a pure function.
func (f *serviceFacts) chain() *Chain {
	m := f.backends()
	var hops []Hop
	switch {
	case f.managesBalancer():
		hops = []Hop{
			f.addressHop(), f.routerHop(), f.vipHop(), f.balancerHop(m), f.listenersHop(), f.poolsHop(m), f.unlessScaledToZero(f.membersHop(m)),
			f.nodesHop(m), f.groupsHop(m), f.unlessScaledToZero(f.nodePortsHop(m)), f.proxyHop(m), f.nodeToPodHop(m), f.policyHop(m), f.podsHop(m),
		}
		if cmp.Or(f.balancer.Err, f.members.Err) != nil {
			markSkipped(hops)
		}
	case f.service.Spec.Type == v1.ServiceTypeExternalName:
		hops = []Hop{unchecked(hopAddress, "the Service is a DNS alias for "+f.service.Spec.ExternalName)}
	default:
		hops = []Hop{f.unmanagedHop(), f.nodeToPodHop(m), f.policyHop(m), f.podsHop(m)}
	}
	if hasBalancer(f.service) && f.balancersEnabled() {
		hops = append(hops, f.planHop(hops), f.controllerHop)
	}
	return newChain(KindService, f.service.Namespace+"/"+f.service.Name, append(hops, f.configHops...)...).addWarnings(f.currentWarnings(), f.warnings.Err)
}

const evidenceSkipped = "skipped, because another check could not be completed"

// markSkipped replaces the evidence of the hops that had nothing to check. Otherwise they would report resources as
// missing that merely could not be read.
func markSkipped(hops []Hop) {
	for _, h := range lists.Pointers(hops) {
		if h.State == None && !h.unchecked {
			h.Evidence = evidenceSkipped
		}
	}
}

// balancersEnabled reports whether load balancers are enabled in the controller manager.
func (f *serviceFacts) balancersEnabled() bool {
	return f.config.LoadBalancer.Enabled && f.disabledByFlags == ""
}

// managesBalancer reports whether the controller manager is responsible for providing a load balancer for the Service.
func (f *serviceFacts) managesBalancer() bool {
	return f.service.Spec.Type == v1.ServiceTypeLoadBalancer && f.service.Spec.LoadBalancerClass == nil && f.balancersEnabled()
}

func (f *serviceFacts) unmanagedHop() Hop {
	switch s := f.service; {
	case s.Spec.Type == v1.ServiceTypeNodePort:
		return unchecked(hopBalancer, "the Service is of type NodePort, and the path from its clients to the nodes is unknown")
	case s.Spec.Type != v1.ServiceTypeLoadBalancer:
		return none(hopBalancer, "the Service is of type "+cmp.Or(string(s.Spec.Type), "ClusterIP"))
	case s.Spec.LoadBalancerClass != nil && len(s.Status.LoadBalancer.Ingress) == 0:
		return f.unservedClassHop(*s.Spec.LoadBalancerClass)
	case s.Spec.LoadBalancerClass != nil:
		return unchecked(hopBalancer, "another controller implements the loadBalancerClass "+*s.Spec.LoadBalancerClass)
	case len(s.Status.LoadBalancer.Ingress) > 0:
		return unchecked(hopBalancer, "load balancers are disabled in Underlay, so another controller assigned the address")
	case f.config.LoadBalancer.Enabled:
		return broken(hopBalancer, "load balancers are disabled", "The controller manager does not manage load balancers: "+f.disabledByFlags+".", "# change that flag in the arguments of the controller manager", f.controller.listPodsCommand())
	}
	return broken(hopBalancer, "load balancers are disabled", "cloud.conf has enabled=false in [LoadBalancer].",
		"# set enabled=true in [LoadBalancer] of cloud.conf", seeManual(manualCloudConf))
}

// unservedClassHop returns the hop for a Service that has a loadBalancerClass and no address.
func (f *serviceFacts) unservedClassHop(class string) Hop {
	evidence := "no controller for the loadBalancerClass " + class + " has assigned an address"
	if f.now.Sub(f.service.CreationTimestamp.Time) < time.Minute {
		return waiting(hopBalancer, evidence+" yet")
	}
	return broken(hopBalancer, evidence,
		"Underlay ignores Services that set spec.loadBalancerClass, and no other controller has given this Service an address.",
		"# to use Underlay, remove loadBalancerClass from the manifest and recreate the Service, because the field is immutable",
		"# to keep the class, check that its controller is running and look for its events:", f.describeCommand())
}

func (f *serviceFacts) grepLogsCommand() text.Command {
	return f.controller.grepLogsCommand(f.service.Name)
}

func (f *serviceFacts) describeCommand() text.Command {
	return text.Commandf("kubectl -n %s describe service %s", f.service.Namespace, f.service.Name)
}

// correctManifest is the fix for a Service with an invalid setting.
const correctManifest text.Command = "# correct this in the manifest of the Service"

// controllerFix returns the fix for a fault that only the controller manager can repair. The commands start the
// controller manager if it is stopped, and otherwise show its events and its log.
func (f *serviceFacts) controllerFix() []text.Command {
	if f.controllerHop.Faulty() {
		return commands(f.controllerHop.Fix)
	}
	return []text.Command{f.describeCommand(), f.grepLogsCommand()}
}

// notReconciledHop returns a broken hop for a fault that only the controller manager can repair. If it is known why
// the controller manager does not repair it, that reason replaces cause.
func (f *serviceFacts) notReconciledHop(hop, evidence, cause string, reasons ...string) Hop {
	problem, fix := f.controllerProblem(reasons...)
	return broken(hop, evidence, cmp.Or(problem, cause), fix...)
}

// controllerProblem returns why the controller manager does not repair the Service, or "" if that is not known. It
// returns a fix in either case. It looks at SyncLoadBalancerFailed events, and at events with the given reasons.
func (f *serviceFacts) controllerProblem(reasons ...string) (cause string, fix []text.Command) {
	warning := f.latestFailure(append(reasons, "SyncLoadBalancerFailed")...)
	full := f.quotaCause(quotaFloatingIPs, quotaGroups, quotaRules)
	switch {
	case f.controllerHop.Faulty():
		return f.controllerHop.Cause, f.controllerFix()
	case full != "", refusedByQuota(warning):
		return cmp.Or(warning, full), append(quotaCommands(f.project), f.controllerFix()...)
	case warning != "":
		refusal, grant := rights.CutCommands(warning, rights.EndpointSlices)
		return refusal, append(grant, f.controllerFix()...)
	case f.preview.Value.Err != nil && f.preview.Err == nil:
		return "The Service's configuration cannot be applied: " + cloud.Text(f.preview.Value.Err), f.controllerFix()
	case len(f.configHops) > 0: // the dry run uses the changed cloud.conf, but the controller manager does not
		return f.configHops[0].Cause, commands(f.configHops[0].Fix)
	}
	return "", f.controllerFix()
}

// vips returns the VIPs of the load balancer, each with its port ID.
func (f *serviceFacts) vips() []tree.VIP {
	b := f.balancer.Value
	if b == nil {
		return nil
	}
	all := append([]tree.VIP{b.VIP}, b.AdditionalVIPs...)
	for i := range all {
		all[i].PortID = cmp.Or(all[i].PortID, b.VIP.PortID)
	}
	return all
}

func (f *serviceFacts) internal() bool { return spec.Internal(f.service, f.config.LoadBalancer) }

// sourceRanges returns the Service's source ranges. An empty result means that all clients are allowed.
func (f *serviceFacts) sourceRanges() []netip.Prefix {
	return parsePrefixes(access.SourceRanges(f.service))
}

// BehindBalancer reports whether a hop of a Service lies between its nodes and its pods. A fault at such a hop remains
// even if the Service gets another load balancer.
func BehindBalancer(hop string) bool {
	return slices.Contains([]string{hopNodes, hopProxy, hopNodeToPod, hopPolicy, hopPods}, hop)
}
