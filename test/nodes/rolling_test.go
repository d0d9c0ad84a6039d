//go:build linux

package nodes

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/internal/testing/skip"
	"underlay/pkg/loadbalancer/readiness"
	"underlay/test/internal/lab"
)

// clients ask at the same time, each with a new connection for every request.
const clients = 3

// endingTime is the preStop sleep of pods: more than the load balancer takes for two changes. A real Octavia on a busy
// machine takes eight seconds for one, and the imitated amphora may see it only with the next.
func endingTime() time.Duration {
	if built.Account != nil {
		return 45 * time.Second
	}
	return 12 * time.Second
}

// TestRollingUpdate replaces all pods behind a load balancer while clients ask all the time. Pods
// with the readiness gate lose no request, even where nobody makes the new ones members for a
// while. The same without the gate loses some, so that the clients are known to notice.
func TestRollingUpdate(t *testing.T) {
	needNodes(t)
	if !built.CanBalance() {
		skip.Missing(t, "openstack", "this OpenStack has no Octavia")
	}
	options := built.WithAmphorae()
	options.Name, options.Balancers = "rolling", true
	w := startLab(t, options)
	files, err := w.StaticPod(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	w.add(lab.MachineSpec{Name: "node-1", ControlPlane: true, StaticPod: true, Files: files}, lab.MachineSpec{Name: "node-2"}, lab.MachineSpec{Name: "node-3"})
	w.untilReady("node-1", "node-2", "node-3")
	for _, name := range []string{"gated", "plain"} {
		w.deployPages(name, name == "gated")
		w.expose(name, nil, func(s *corev1.ServiceSpec) {
			s.Selector = map[string]string{"app": name}
			s.Ports, s.AllocateLoadBalancerNodePorts = []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromInt32(pagePort)}}, new(false)
		})
	}
	w.step("no request is lost", func(w *testLab) {
		w.noneLost("gated", func() { w.replacePages("gated") })
	})
	w.step("nor while no controller manager runs", func(w *testLab) {
		w.noneLost("gated", func() {
			w.whileAway(func() {
				w.rollPages("gated")
				w.untilNewPodRuns("gated")
				time.Sleep(endingTime() + 4*time.Second) // longer than a pod that ends goes on to answer
			})
			w.replaced("gated")
		})
	})
	w.step("without the gate some are", func(w *testLab) {
		failed, all, _ := w.underLoad(pageAt(w.address("plain")), func() {
			w.stopStaticPod("node-1")
			w.replacePages("plain")
		})
		if len(failed) == 0 {
			w.t.Errorf("none of %d requests failed: the steps before show nothing", all)
		}
		w.log(fmt.Sprintf("%d of %d requests failed without the gate", len(failed), all))
	})
}

// deployPages runs two pods that serve a page.
func (l *testLab) deployPages(name string, gated bool) {
	l.t.Helper()
	labels, ending := map[string]string{"app": name}, int64(endingTime().Seconds())
	template := corev1.PodTemplateSpec{
		ObjectMeta: metav1.ObjectMeta{Labels: labels},
		Spec: corev1.PodSpec{TerminationGracePeriodSeconds: new(2 * ending), Containers: []corev1.Container{{
			Name: "web", Image: lab.ProbeRef, Args: []string{"serve"},
			Lifecycle: &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: ending}}},
		}}},
	}
	if gated {
		template.Spec.ReadinessGates = []corev1.PodReadinessGate{{ConditionType: readiness.Gate}}
	}
	_, err := l.Client.AppsV1().Deployments("default").Create(l.t.Context(), &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       appsv1.DeploymentSpec{Replicas: new(int32(2)), Selector: &metav1.LabelSelector{MatchLabels: labels}, Template: template},
	}, metav1.CreateOptions{})
	if err != nil {
		l.t.Fatal(err)
	}
}

// replacePages replaces all pods of a Deployment and waits for that.
func (l *testLab) replacePages(name string) {
	l.t.Helper()
	l.rollPages(name)
	l.replaced(name)
}

func (l *testLab) rollPages(name string) { l.kubectl("rollout", "restart", "deployment/"+name) }

// replaced waits until a rolling update has ended, and the pods of before are gone.
func (l *testLab) replaced(name string) {
	l.t.Helper()
	l.kubectl("rollout", "status", "deployment/"+name, "--timeout=4m")
	l.until(endingTime()+time.Minute, func(ctx context.Context) string {
		pods, err := l.Client.CoreV1().Pods("default").List(ctx, metav1.ListOptions{LabelSelector: "app=" + name})
		if err != nil {
			return err.Error()
		}
		if len(pods.Items) != 2 {
			return fmt.Sprintf("%s has %d pods", name, len(pods.Items))
		}
		return ""
	})
}

// untilNewPodRuns waits until a rolling update has a pod more than the Deployment wants.
func (l *testLab) untilNewPodRuns(name string) {
	l.t.Helper()
	l.until(2*time.Minute, func(ctx context.Context) string {
		pods, err := l.Client.CoreV1().Pods("default").List(ctx, metav1.ListOptions{LabelSelector: "app=" + name, FieldSelector: "status.phase=Running"})
		if err != nil {
			return err.Error()
		}
		if len(pods.Items) <= 2 {
			return "no new pod of " + name + " runs"
		}
		return ""
	})
}

// whileAway does something without a controller manager.
func (l *testLab) whileAway(do func()) {
	l.t.Helper()
	l.stopStaticPod("node-1")
	do()
	if _, err := l.machine("node-1").Exec(l.t.Context(), "mv", "/root/openstack-cloud-controller-manager.yaml", lab.StaticPodFile); err != nil {
		l.t.Fatal(err)
	}
}

// noneLost fails the test unless a Service answers all requests while its two pods are replaced.
func (l *testLab) noneLost(name string, during func()) {
	l.t.Helper()
	pods := map[string]bool{}
	for _, answer := range l.wantNoLoss(pageAt(l.address(name)), during) {
		pods[answer.pod] = true
	}
	if len(pods) < 4 {
		l.t.Errorf("answers came from %d pods, want two old and two new ones", len(pods))
	}
}

// wantNoLoss fails the test if a request fails during an operation. It returns the answers.
func (l *testLab) wantNoLoss(page string, during func()) []asked {
	l.t.Helper()
	failed, all, answers := l.underLoad(page, during)
	if len(failed) > 0 {
		l.t.Errorf("these requests failed: %s", strings.Join(failed[:min(5, len(failed))], "\n"))
	}
	l.log(fmt.Sprintf("%d of %d requests to %s failed", len(failed), all, page))
	return answers
}

// underLoad returns which requests failed of all that clients made meanwhile, and the answers to the others.
func (l *testLab) underLoad(page string, during func()) (failed []string, all int, answers []asked) {
	l.t.Helper()
	l.always("get", page, func([]asked) bool { return true })
	ctx, stop := context.WithCancel(l.t.Context())
	defer stop()
	var mu sync.Mutex
	var running sync.WaitGroup
	for range clients {
		running.Go(func() {
			for ctx.Err() == nil {
				began := time.Now()
				got, err := l.fetch(l.t.Context(), "get", page)
				mu.Lock()
				all++
				if err != nil {
					failed = append(failed, fmt.Sprintf("%s: %v", began.Format(time.TimeOnly), err))
				} else {
					answers = append(answers, got)
				}
				mu.Unlock()
				time.Sleep(60 * time.Millisecond)
			}
		})
	}
	during()
	time.Sleep(2 * time.Second)
	stop()
	running.Wait()
	return failed, all, answers
}
