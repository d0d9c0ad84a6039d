package explain

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"underlay/cli/migration"
	"underlay/internal/text"
)

const hopController = "controller manager"

// program is the controller manager, the CSI controller or the CSI node plugin. Its methods build kubectl commands with
// the names that the program's workload has in this cluster.
type program struct {
	name text.Command
	// workload is nil if none was found.
	workload *migration.Workload
}

// program returns the program whose workload matches. Among several workloads, it prefers one that is not scaled to
// zero.
func (r *Reader) program(name text.Command, fits func(*migration.Workload) bool) program {
	p := program{name: name}
	for _, w := range r.Workloads {
		if fits(w) && (p.workload == nil || p.workload.Wanted == 0) {
			p.workload = w
		}
	}
	return p
}

func (r *Reader) controller() program {
	return r.program("the controller manager", func(w *migration.Workload) bool { return w.Program == migration.ControllerManager })
}

func (r *Reader) driverController() program {
	return r.program("the CSI controller", func(w *migration.Workload) bool { return w.Program == migration.Driver && !isNodePlugin(w) })
}

func (r *Reader) driverNodePlugin() program {
	return r.program("the CSI node plugin", func(w *migration.Workload) bool { return w.Program == migration.Driver && isNodePlugin(w) })
}

// isNodePlugin reports whether a workload of the driver runs on every node, without the sidecars of a controller.
func isNodePlugin(w *migration.Workload) bool {
	return w.Kind == migration.DaemonSet && !slices.ContainsFunc(w.Pod.Containers, func(c v1.Container) bool { return strings.Contains(c.Name, "provisioner") })
}

// podSelector returns the kubectl arguments that select the program's pods.
func (p program) podSelector() text.Command {
	w := p.workload
	switch {
	case w.Selector != nil:
		return text.Commandf("-l %s", metav1.FormatLabelSelector(w.Selector))
	case len(w.Meta.Labels) > 0:
		return text.Commandf("-l %s", metav1.FormatLabelSelector(&metav1.LabelSelector{MatchLabels: w.Meta.Labels}))
	case w.Kind == migration.StaticPod:
		return text.Commandf("%s", w.Meta.Name+"-"+w.Nodes[0])
	}
	return text.Commandf("%s", w.Meta.Name)
}

// listPodsCommand returns the command that lists the program's pods.
func (p program) listPodsCommand() text.Command {
	if p.workload == nil {
		return text.Commandf("# %s has no pod in this cluster", p.name)
	}
	return text.Commandf("kubectl -n %s get pods %s -o wide", p.workload.Meta.Namespace, p.podSelector())
}

func (p program) logsCommand(options text.Command) text.Command {
	return text.Commandf("kubectl -n %s logs %s -c %s %s", p.workload.Meta.Namespace, p.podSelector(), p.workload.Container().Name, options)
}

// grepLogsCommand returns the command that shows the program's log lines about an object.
func (p program) grepLogsCommand(about string) text.Command {
	if p.workload == nil {
		return text.Commandf("# look for %s in the logs of %s", about, p.name)
	}
	return text.Commandf("%s | grep -F %s", p.logsCommand("--since=1h --tail=-1"), about)
}

// kindAndName returns the program's workload as KIND/NAME, for kubectl.
func (p program) kindAndName() string {
	return strings.ToLower(p.workload.Kind) + "/" + p.workload.Meta.Name
}

// startCommands returns the commands that show why a program does not run.
func (p program) startCommands() []text.Command {
	switch w := p.workload; {
	case w == nil:
		return []text.Command{text.Commandf("# start %s, which has no pod in this cluster", p.name)}
	case w.Wanted == 0 && w.Kind == migration.DaemonSet:
		return []text.Command{"# no node matches the node selector and tolerations of the DaemonSet:", p.describeCommand()}
	case w.Wanted == 0:
		return []text.Command{text.Commandf("# %s in the namespace %s is scaled to zero", p.kindAndName(), w.Meta.Namespace), seeManual(manualScaledToZero)}
	}
	return []text.Command{p.listPodsCommand(), p.logsCommand("--tail=20")}
}

func (r *Reader) lease() migration.Lease {
	return ptr.Deref(r.Lease, migration.Lease{Namespace: metav1.NamespaceSystem, Name: "cloud-controller-manager"})
}

// controllerHop checks from its pods and its Lease whether the controller manager is running.
func (s *checker) controllerHop(ctx context.Context) Hop {
	return s.controllerResult.get(func() Hop { return s.checkController(ctx) })
}

func (s *checker) checkController(ctx context.Context) Hop {
	p := s.controller()
	if h := s.startupHop(ctx, hopController, p, causeManagerStopped); h.cannotStart {
		return h.asWarning()
	}
	stopped := func(evidence string) Hop {
		return s.withTaints(ctx, p, broken(hopController, evidence, causeManagerStopped, p.startCommands()...)).asWarning()
	}
	wanted := s.lease()
	var leases result[[]coordination.Lease]
	if !s.NoElection {
		leases = s.snapshot.Leases(ctx, wanted.Namespace)
	}
	lease, name := first(leases.Value, func(l *coordination.Lease) bool { return l.Name == wanted.Name }), "Lease "+wanted.Namespace+"/"+wanted.Name
	wantsNoPods := p.workload != nil && p.workload.Wanted == 0
	switch {
	case lease != nil && ptr.Deref(lease.Spec.HolderIdentity, "") == "":
		justReleased := lease.Spec.RenewTime != nil && s.now.Sub(lease.Spec.RenewTime.Time).Abs() < startupGracePeriod
		if justReleased && !wantsNoPods {
			return waiting(hopController, name+" has just been released, as during a restart")
		}
		return stopped(name + " has no holder")
	case lease != nil && expired(lease, s.clusterTime(lease, leases.Value)):
		return stopped(fmt.Sprintf("%s was last renewed %s ago", name, s.now.Sub(lease.Spec.RenewTime.Time).Round(time.Second)))
	case lease != nil:
		host, _, _ := strings.Cut(*lease.Spec.HolderIdentity, "_")
		return ok(hopController, "running on "+host)
	case wantsNoPods:
		return stopped(p.workload.String() + " has no pods")
	case leases.Err != nil:
		return unknownUnlessDenied(hopController, leases.Err)
	case s.NoElection && p.workload != nil && p.workload.Selector != nil:
		pods := s.snapshot.Pods(ctx, p.workload.Meta.Namespace, p.workload.Selector.MatchLabels)
		if pods.Err != nil {
			return unknownUnlessDenied(hopController, pods.Err)
		}
		if at := first(pods.Value, podReady); at != nil {
			return ok(hopController, "running on "+at.Spec.NodeName)
		}
		return stopped(p.workload.String() + " has no ready pod")
	case p.workload != nil && !s.NoElection:
		return stopped(name + " does not exist")
	}
	return unchecked(hopController, "there is no "+name)
}

func expired(l *coordination.Lease, now time.Time) bool {
	return l.Spec.RenewTime != nil && now.Sub(l.Spec.RenewTime.Time) > time.Duration(ptr.Deref(l.Spec.LeaseDurationSeconds, 15))*time.Second
}

// clusterTime returns the current time, but no later than the latest renewal of another Lease in kube-system. The clock
// of this machine may be ahead of the cluster's, which would make the Lease appear expired.
func (s *checker) clusterTime(lease *coordination.Lease, all []coordination.Lease) time.Time {
	var latest time.Time
	for i := range all {
		if l := &all[i]; l != lease && l.Namespace == metav1.NamespaceSystem && l.Spec.RenewTime != nil && l.Spec.RenewTime.After(latest) {
			latest = l.Spec.RenewTime.Time
		}
	}
	if latest.IsZero() || latest.After(s.now) {
		return s.now
	}
	return latest
}
