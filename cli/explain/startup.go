package explain

import (
	"context"
	"errors"
	"io/fs"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/migration"
	"underlay/internal/text"
)

const (
	causeManagerStopped = "The controller manager is not running. Existing load balancers and routes keep working, but nothing is created, changed or repaired."
	causeDriverStopped  = "No CSI controller pod is ready, so volumes may not be created, attached or resized. Mounted volumes keep working."
)

// StartupFailures returns why the controller manager or the CSI controller cannot start. It uses only r.Kubernetes and
// r.Workloads, so it works without cloud credentials.
func (r *Reader) StartupFailures(ctx context.Context) []Finding {
	s := r.checkerForOne()
	chain := newChain(KindCluster, r.ClusterName,
		s.startupHop(ctx, hopController, s.controller(), causeManagerStopped), s.startupHop(ctx, hopDriver, s.driverController(), causeDriverStopped))
	return summarize([]*Chain{chain}, func(_ *Chain, h *Hop) bool { return h.cannotStart })
}

// startupHop returns a broken hop if a program has no ready pod, and Kubernetes or the program's cloud.conf shows why.
// effect describes the consequence, and is appended to the cause.
func (s *checker) startupHop(ctx context.Context, hop string, p program, effect string) Hop {
	if p.workload == nil || p.workload.Wanted == 0 || p.workload.Ready > 0 {
		return ok(hop)
	}
	pods := s.podsOf(ctx, p)
	if first(pods.Value, podReady) != nil { // the workload's status lags behind its pods
		return ok(hop)
	}
	var trouble podProblem
	if pod := worstUnreadyPod(pods.Value); pod != nil {
		trouble = podProblemOf(pod)
		trouble.evidence = pod.Name + " " + trouble.evidence
		if !trouble.inPod && pod.Status.Phase == v1.PodPending {
			trouble.inPod = s.now.Sub(pod.CreationTimestamp.Time) >= startupGracePeriod
			if !hasMounted(pod) {
				trouble.addEvent(latestMessage(s.snapshot.Warnings(ctx, KindPod, pod).Value, "FailedMount", "FailedCreatePodSandBox"))
			}
		}
	} else {
		trouble = podProblem{evidence: p.workload.String() + " has no ready pod", fix: []text.Command{p.describeCommand()}}
		trouble.addEvent(latestMessage(s.snapshot.Warnings(ctx, p.workload.Kind, &p.workload.Meta).Value, "FailedCreate"))
	}
	if cause, fix := s.configProblem(ctx, p); cause != "" {
		trouble.cause, trouble.fix, trouble.inPod = strings.TrimSpace(cause+" "+trouble.cause), append(fix, trouble.fix...), true
	}
	if !trouble.inPod {
		return ok(hop)
	}
	h := broken(hop, trouble.evidence, sentence(trouble.cause)+" "+effect, trouble.fix...)
	h.cannotStart = true
	return s.withTaints(ctx, p, h)
}

// sentence adds a final period to a text, unless the text is empty or already has one.
func sentence(words string) string {
	if words == "" {
		return ""
	}
	return strings.TrimSuffix(words, ".") + "."
}

// configProblem returns why a program cannot load its cloud.conf. It returns "" if the file is valid, or if this
// command cannot read it.
func (s *checker) configProblem(ctx context.Context, p program) (cause string, fix []text.Command) {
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
			[]text.Command{text.Commandf("# correct it in %s", running.Where(ctx, running.ConfigFiles()[0])), seeManual(manualCloudConf)}
	}
	return "", nil
}

// describeCommand returns the command that shows the program's workload and its events.
func (p program) describeCommand() text.Command {
	if p.workload.Kind == migration.StaticPod {
		return p.listPodsCommand()
	}
	return text.Commandf("kubectl -n %s describe %s", p.workload.Meta.Namespace, p.kindAndName())
}
