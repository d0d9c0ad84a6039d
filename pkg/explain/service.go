package explain

import (
	"cmp"
	"net/netip"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/cloud"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

// The hops of a Service, beside router, security groups and controller manager.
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
	hopWay       = "node to pod"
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
	case f.served():
		hops = []Hop{
			f.addressHop(), f.routerHop(), f.vipHop(), f.balancerHop(m), f.listenersHop(), f.poolsHop(m), f.unlessScaledToZero(f.membersHop(m)),
			f.nodesHop(m), f.groupsHop(m), f.unlessScaledToZero(f.nodePortsHop(m)), f.proxyHop(m), f.wayHop(m), f.policyHop(m), f.podsHop(m),
		}
		if cmp.Or(f.balancer.Err, f.members.Err) != nil {
			markSkipped(hops)
		}
	case f.service.Spec.Type == v1.ServiceTypeExternalName:
		hops = []Hop{unchecked(hopAddress, "the Service is a DNS alias for "+f.service.Spec.ExternalName)}
	default:
		hops = []Hop{f.notServed(), f.wayHop(m), f.policyHop(m), f.podsHop(m)}
	}
	if hasBalancer(f.service) && f.enabled() {
		hops = append(hops, f.planHop(hops), f.running)
	}
	return newChain(KindService, f.service.Namespace+"/"+f.service.Name, append(hops, f.edit...)...).warn(f.currentWarnings(), f.warnings.Err)
}

const evidenceSkipped = "skipped, because another check could not be completed"

// markSkipped keeps the hops that had nothing to check from reporting as missing what could not be read.
func markSkipped(hops []Hop) {
	for _, h := range Pointers(hops) {
		if h.State == None && !h.doubt {
			h.Evidence = evidenceSkipped
		}
	}
}

// enabled reports whether the controller manager keeps load balancers at all.
func (f *serviceFacts) enabled() bool { return f.config.LoadBalancer.Enabled && f.off == "" }

// served reports whether the controller manager gives the Service a load balancer.
func (f *serviceFacts) served() bool {
	return f.service.Spec.Type == v1.ServiceTypeLoadBalancer && f.service.Spec.LoadBalancerClass == nil && f.enabled()
}

func (f *serviceFacts) notServed() Hop {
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
		return broken(hopBalancer, "load balancers are disabled", "The controller manager does not manage load balancers: "+f.off+".", "# change that flag in the arguments of the controller manager", f.controller.pods())
	}
	return broken(hopBalancer, "load balancers are disabled", "cloud.conf has enabled=false in [LoadBalancer].",
		"# set enabled=true in [LoadBalancer] of cloud.conf, then:", f.controller.restart())
}

// unservedClassHop is the hop of a Service that has a loadBalancerClass and no address.
func (f *serviceFacts) unservedClassHop(class string) Hop {
	evidence := "no controller for the loadBalancerClass " + class + " has assigned an address"
	if f.now.Sub(f.service.CreationTimestamp.Time) < time.Minute {
		return waiting(hopBalancer, evidence+" yet")
	}
	return broken(hopBalancer, evidence,
		"Underlay ignores Services that set spec.loadBalancerClass, and no other controller has given this Service an address.",
		"# to use Underlay, remove loadBalancerClass from the manifest and recreate the Service, because the field is immutable",
		"# to keep the class, check that its controller is running and look for its events:", f.kubectl("describe"))
}

func (f *serviceFacts) log() text.Command { return f.controller.log(f.service.Name) }

// kubectl returns a command about the Service.
func (f *serviceFacts) kubectl(verb text.Command) text.Command {
	return text.Commandf("kubectl -n %s %s service %s", f.service.Namespace, verb, f.service.Name)
}

// byController is the fix of what only the controller manager can repair.
func (f *serviceFacts) byController() []text.Command {
	if f.running.Faulty() {
		return commands(f.running.Fix)
	}
	return []text.Command{f.kubectl("describe"), f.log()}
}

// waitsForController is a hop that only the controller manager can repair. Its problem is the cause, if one is known.
func (f *serviceFacts) waitsForController(hop, evidence, cause string, reasons ...string) Hop {
	problem, fix := f.controllerProblem(reasons...)
	return broken(hop, evidence, cmp.Or(problem, cause), fix...)
}

// controllerProblem returns why the controller manager does not repair the Service, or "" if that is not known. It also
// returns the fix in either case. reasons are those of further events that can have the cause.
func (f *serviceFacts) controllerProblem(reasons ...string) (cause string, fix []text.Command) {
	warning := f.latestFailure(append(reasons, "SyncLoadBalancerFailed")...)
	full := f.fullQuota(quotaFloatingIPs, quotaGroups, quotaRules)
	switch {
	case f.running.Faulty():
		return f.running.Cause, f.byController()
	case full != "", refusedByQuota(warning):
		return cmp.Or(warning, full), append(quotaCommands(f.project), f.byController()...)
	case warning != "":
		return warning, f.byController()
	case f.preview.Value.Err != nil && f.preview.Err == nil:
		return "The Service's configuration cannot be applied: " + cloud.Text(f.preview.Value.Err), f.byController()
	case len(f.edit) > 0: // the dry run has the edited settings
		return f.edit[0].Cause, commands(f.edit[0].Fix)
	}
	return "", f.byController()
}

// vips are the addresses of the load balancer, each with its port.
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

// clients returns the source ranges that the Service names; none means all.
func (f *serviceFacts) clients() []netip.Prefix {
	if ranges := f.service.Spec.LoadBalancerSourceRanges; len(ranges) > 0 {
		return prefixesOf(ranges)
	}
	return prefixesOf(strings.Split(f.service.Annotations[v1.AnnotationLoadBalancerSourceRangesKey], ","))
}
