package explain

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/readiness"
)

// startupGracePeriod is how long a pod may take to become ready before that is a fault.
const startupGracePeriod = time.Minute

// podProblem describes why a pod is not ready, according to its status.
type podProblem struct {
	// evidence is a short phrase such as "is crashing". cause does not name the pod, so that the findings for replicas
	// are merged.
	evidence, cause string
	fix             []text.Command
	// inPod is true if the fault is in the pod itself, as when a container crashes. Otherwise it may be caused by the node
	// or a volume, or be temporary.
	inPod bool
}

// addEvent makes the message of a Warning event the cause, unless it is "".
func (t *podProblem) addEvent(message string) {
	if message != "" {
		t.cause, t.inPod = "The pod cannot start: "+message, true
	}
}

// imageErrors are the reasons for which the kubelet cannot get an image.
var imageErrors = []string{"ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull"}

// podProblemOf returns why a pod is not ready.
func podProblemOf(p *v1.Pod) podProblem {
	describe := []text.Command{text.Commandf("kubectl -n %s describe pod %s", p.Namespace, p.Name)}
	containers := slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses)
	for _, c := range lists.Pointers(containers) {
		switch waits := c.State.Waiting; {
		case crashes(c):
			return crashProblem(p, c)
		case waits != nil && !slices.Contains([]string{"", "ContainerCreating", "PodInitializing"}, waits.Reason):
			if slices.Contains(imageErrors, waits.Reason) {
				describe = append(describe, "# correct the image name, push the image, or set imagePullSecrets")
			}
			return podProblem{"is in " + waits.Reason, "The container " + c.Name + " cannot start: " + withMessage(waits.Reason, waits.Message), describe, true}
		}
	}
	scheduled := podCondition(p, v1.PodScheduled)
	probed := first(p.Status.ContainerStatuses, func(c *v1.ContainerStatus) bool { return c.State.Running != nil && !c.Ready })
	switch gate := unmetReadinessGate(p); {
	case p.Status.Phase == v1.PodFailed:
		return podProblem{"has failed", "The pod has terminated: " + withMessage(cmp.Or(p.Status.Reason, "Failed"), p.Status.Message), describe, true}
	case scheduled.Status == v1.ConditionFalse:
		return podProblem{evidence: "is not scheduled", cause: "The pod is not scheduled: " + withMessage(scheduled.Reason, scheduled.Message), fix: describe}
	case probed != nil:
		return podProblem{evidence: "fails its probe", cause: "The container " + probed.Name + " is running, but its startup or readiness probe fails.", fix: describe}
	case gate == readiness.Gate:
		return podProblem{evidence: "is waiting for its readiness gate", fix: describe, cause: "The readiness gate " + string(gate) + " is not satisfied. It becomes true when the pod is a member " +
			"of its load balancers, or after ten seconds if it has none. That requires pod routes, and a controller manager that may watch pods and patch their status."}
	case gate != "":
		return podProblem{evidence: "is waiting for its readiness gate", cause: "The readiness gate " + string(gate) + " is not satisfied.", fix: describe}
	case p.Status.Phase == v1.PodPending:
		return podProblem{evidence: "has not started", cause: "The containers have not started. The pod's events show what it is waiting for.", fix: describe}
	}
	return podProblem{evidence: "is not ready", cause: "The pod's readiness probes fail, or its node is not reporting.", fix: describe}
}

func crashes(c *v1.ContainerStatus) bool {
	backsOff := c.State.Waiting != nil && c.State.Waiting.Reason == "CrashLoopBackOff"
	return backsOff || c.State.Terminated != nil && c.State.Terminated.ExitCode != 0
}

// crashProblem describes the crash of a pod's container.
func crashProblem(p *v1.Pod, c *v1.ContainerStatus) podProblem {
	t := podProblem{evidence: "is crashing", cause: "The container " + c.Name + " crashes", inPod: true}
	if c.State.Waiting != nil {
		t.evidence += " (" + c.State.Waiting.Reason + ")"
	}
	if exit := cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated); exit != nil {
		t.cause += fmt.Sprintf(" with exit code %d (%s)", exit.ExitCode, cmp.Or(exit.Reason, "Error"))
		line := exitError(exit.Message)
		if line != "" && exit.Reason != "OOMKilled" { // the log of a killed program does not have the cause
			t.cause += ". Its last error was: " + line
		}
		if flagError.MatchString(line) {
			t.fix = []text.Command{"# correct the flag in the args of the container, or in the Helm values that set them"}
		}
	}
	t.cause = sentence(t.cause)
	t.fix = append(t.fix, text.Commandf("kubectl -n %s logs %s -c %s --tail=20", p.Namespace, p.Name, c.Name))
	return t
}

func withMessage(reason, message string) string {
	if message == "" {
		return reason + "."
	}
	return reason + ": " + oneLine(message)
}

// unmetReadinessGate returns the readiness gate that alone keeps a pod from being ready, or "".
func unmetReadinessGate(p *v1.Pod) v1.PodConditionType {
	closed := first(p.Spec.ReadinessGates, func(g *v1.PodReadinessGate) bool { return podCondition(p, g.ConditionType).Status != v1.ConditionTrue })
	if closed == nil || podCondition(p, v1.PodReady).Reason != "ReadinessGatesNotReady" {
		return ""
	}
	return closed.ConditionType
}

// podCondition returns a condition of the pod, or the zero value.
func podCondition(p *v1.Pod, kind v1.PodConditionType) v1.PodCondition {
	if c := first(p.Status.Conditions, func(c *v1.PodCondition) bool { return c.Type == kind }); c != nil {
		return *c
	}
	return v1.PodCondition{}
}

// isActive reports whether a pod has not terminated and is not being deleted.
func isActive(p *v1.Pod) bool {
	return p.DeletionTimestamp == nil && p.Status.Phase != v1.PodSucceeded && p.Status.Phase != v1.PodFailed
}

// worstUnreadyPod returns an active pod that is not ready, or nil. It prefers a pod whose fault is in the pod itself.
func worstUnreadyPod(pods []v1.Pod) *v1.Pod {
	unready := func(p *v1.Pod) bool { return isActive(p) && !podReady(p) }
	return cmp.Or(first(pods, func(p *v1.Pod) bool { return unready(p) && podProblemOf(p).inPod }), first(pods, unready))
}
