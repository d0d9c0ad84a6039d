package explain

import (
	"context"
	"errors"
	"io/fs"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/text"
	"underlay/pkg/migration"
)

const (
	managerStopped = "The controller manager is not running. Existing load balancers and routes keep working, but nothing is created, changed or repaired."
	driverStopped  = "No CSI controller pod is ready, so volumes may not be created, attached or resized. Mounted volumes keep working."
)

// StartupFailures returns why the controller manager or the CSI controller cannot start. Of the Reader it needs only
// Kubernetes and Workloads, so it works without cloud credentials.
func (r *Reader) StartupFailures(ctx context.Context) []Finding {
	s := r.tracePath()
	chain := newChain(KindCluster, r.ClusterName,
		s.startupHop(ctx, hopController, s.controller(), managerStopped), s.startupHop(ctx, hopDriver, s.driverController(), driverStopped))
	return summarize([]*Chain{chain}, func(_ *Chain, h *Hop) bool { return h.cannotStart })
}

// startupHop is broken if a program has no ready pod, and Kubernetes or the program's cloud.conf shows why.
func (s *tracer) startupHop(ctx context.Context, hop string, p program, effect string) Hop {
	if p.workload == nil || p.workload.Wanted == 0 || p.workload.Ready > 0 {
		return ok(hop)
	}
	pods := s.podsOf(ctx, p)
	if first(pods.Value, podReady) != nil { // the workload's status follows
		return ok(hop)
	}
	var trouble podTrouble
	if pod := worstPod(pods.Value); pod != nil {
		trouble = troubleOf(pod)
		trouble.evidence = pod.Name + " " + trouble.evidence
		if !trouble.own && pod.Status.Phase == v1.PodPending {
			trouble.own = s.now.Sub(pod.CreationTimestamp.Time) >= startTime
			if !hasMounted(pod) {
				trouble.addEvent(latestMessage(s.read.Warnings(ctx, KindPod, pod).Value, "FailedMount", "FailedCreatePodSandBox"))
			}
		}
	} else {
		trouble = podTrouble{evidence: p.workload.String() + " has no ready pod", fix: []text.Command{p.describe()}}
		trouble.addEvent(latestMessage(s.read.Warnings(ctx, p.workload.Kind, &p.workload.Meta).Value, "FailedCreate"))
	}
	if cause, fix := s.configProblem(ctx, p); cause != "" {
		trouble.cause, trouble.fix, trouble.own = strings.TrimSpace(cause+" "+trouble.cause), append(fix, trouble.fix...), true
	}
	if !trouble.own {
		return ok(hop)
	}
	h := broken(hop, trouble.evidence, sentence(trouble.cause)+" "+effect, trouble.fix...)
	h.cannotStart = true
	return s.withTaints(ctx, p, h)
}

// sentence ends a text that is not empty with a period.
func sentence(words string) string {
	if words == "" {
		return ""
	}
	return strings.TrimSuffix(words, ".") + "."
}

// configProblem returns why a program cannot load its cloud.conf; "" if it can, or if the file cannot be read from here.
func (s *tracer) configProblem(ctx context.Context, p program) (cause string, fix []text.Command) {
	running, err := p.workload.Open(ctx, s.Kubernetes)
	if err != nil || len(running.ConfigFiles()) == 0 {
		return "", nil
	}
	for _, file := range running.ConfigFiles() {
		source := running.Source(ctx, file)
		if _, err := running.ReadFile(ctx, file); errors.Is(err, fs.ErrNotExist) && source.Secret != "" && source.Key != "" {
			namespace, name, key := running.Meta.Namespace, source.Secret, source.Key
			return "The namespace " + namespace + " has no Secret " + name + " with the key " + key + ".", []text.Command{
				text.Commandf("kubectl -n %s create secret generic %s --from-file=%s=cloud.conf --dry-run=client -o yaml | kubectl apply --server-side -f -", namespace, name, key),
			}
		}
	}
	if _, report, err := running.Config(ctx); err == nil && report.Err() != nil {
		return sentence("The cloud.conf file is invalid: " + oneLine(report.Err().Error())),
			[]text.Command{text.Commandf("# correct it in %s", running.Where(ctx, running.ConfigFiles()[0])), p.restart()}
	}
	return "", nil
}

// describe shows the program's workload with its events.
func (p program) describe() text.Command {
	if p.workload.Kind == migration.StaticPod {
		return p.pods()
	}
	return text.Commandf("kubectl -n %s describe %s", p.workload.Meta.Namespace, p.object())
}
