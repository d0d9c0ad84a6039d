package status

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	explaincmd "underlay/cli/commands/explain"
	"underlay/cli/connect"
	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
	"underlay/pkg/routes"
)

// withoutFlags returns the output of status and of explain with their errors, each as one line.
func (w *living) withoutFlags() (outputs []string) {
	target := connect.Options{Dial: w.Target().Dial, Transport: w.Transport}
	var status, explained strings.Builder
	for out, err := range map[*strings.Builder]error{
		&status:    run(w.T.Context(), Options{Target: target}, &status),
		&explained: explaincmd.Explain(quiet(w.T.Context()), &explained, nil, explaincmd.Options{Target: target}),
	} {
		if err != nil {
			out.WriteString(err.Error())
		}
		outputs = append(outputs, strings.Join(strings.Fields(out.String()), " "))
	}
	return outputs
}

func (w *living) warn(kind, name, reason, message string) {
	kubetest.Create(w.T, w.Kube.CoreV1().Events("cloud"), &v1.Event{
		ObjectMeta: metav1.ObjectMeta{Name: "warning"}, InvolvedObject: v1.ObjectReference{Kind: kind, Namespace: "cloud", Name: name},
		Type: v1.EventTypeWarning, Reason: reason, Message: message, LastTimestamp: metav1.Now(),
	})
}

func (w *living) setSecret(key, conf string) {
	kubetest.Update(w.T, w.Kube.CoreV1().Secrets("cloud"), "occm", func(s *v1.Secret) { s.Data = map[string][]byte{key: []byte(conf)} })
}

func TestManagerCannotStart_ComesFirst(t *testing.T) {
	for name, c := range map[string]struct {
		// waiting is the reason of the container, or "" without a pod.
		waiting     string
		change      func(*living)
		reason, fix string
	}{
		"no image":                       {"ImagePullBackOff", func(*living) {}, "ImagePullBackOff", "imagePullSecrets"},
		"no image, and a wrong password": {"ErrImagePull", func(w *living) { w.Cloud.SetPassword("other") }, "ErrImagePull", "imagePullSecrets"},
		"no Secret": {"ContainerCreating", func(w *living) {
			w.must(w.Kube.CoreV1().Secrets("cloud").Delete(w.T.Context(), "occm", metav1.DeleteOptions{}))
			w.warn("Pod", "occm-1", "FailedMount", `secret "occm" not found`)
		}, "FailedMount", "create secret generic occm"},
		"another key":        {"CrashLoopBackOff", func(w *living) { w.setSecret("prod.conf", w.ConfText()) }, "CrashLoopBackOff", "--from-file=conf=cloud.conf"},
		"invalid cloud.conf": {"CrashLoopBackOff", func(w *living) { w.setSecret("conf", "[Global]\nusername=a\n") }, "auth-url", "correct it in"},
		"no pod":             {"", func(w *living) { w.warn("DaemonSet", "occm", "FailedCreate", "violates PodSecurity") }, "PodSecurity", "describe daemonset/occm"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &living{tooltest.NewBubbleLiving(t)}
				w.DeployOld(w.ConfText())
				kubetest.Update(t, w.Kube.AppsV1().DaemonSets("cloud"), "occm", func(d *appsv1.DaemonSet) { d.Status.DesiredNumberScheduled = 1 })
				kubetest.Update(t, w.Kube.CoreV1().Nodes(), "blue-0", func(n *v1.Node) { n.Spec.Taints = kubetest.NewNode("").Spec.Taints })
				if c.waiting != "" {
					w.must(w.Kube.Tracker().Add(&v1.Pod{
						ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: "occm-1", Labels: map[string]string{"app": "occm"}},
						Status: v1.PodStatus{Phase: v1.PodPending, ContainerStatuses: []v1.ContainerStatus{
							{Name: "occm", State: v1.ContainerState{Waiting: &v1.ContainerStateWaiting{Reason: c.waiting}}},
						}},
					}))
				}
				c.change(w)
				for _, out := range w.withoutFlags() {
					first, _, _ := strings.Cut(out, " 2. ")
					first, _, _ = strings.Cut(first, "SERVICE")
					misleads := strings.Contains(out, "--cloud-config") || strings.Contains(out, "kubelet (")
					if !strings.Contains(first, c.reason) || !strings.Contains(first, c.fix) || misleads {
						t.Errorf("got %s", out)
					}
				}
				time.Sleep(time.Hour) // reads that were given up end
			})
		})
	}
}

func TestRoutesDropped_NamesNodeWithoutRoute(t *testing.T) {
	for flag, want := range map[string]string{
		"--v=4": "--cluster-cidr is missing", "--cluster-cidr=10.244.0.0/16": "no [Route] section", "--configure-cloud-routes=false": "",
	} {
		t.Run(flag, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &living{tooltest.NewBubbleLiving(t)}
				w.DeployOld(w.ConfText(), flag)
				old := w.Cloud.Router(w.Stack.Router).Routes[:1]
				w.Cloud.SetRoutes(w.Stack.Router, old)
				w.must(routes.NewConfigMapLedger(w.Kube).Save(t.Context(), []neutron.Route{{Destination: old[0].Destination, NextHop: old[0].NextHop}}))
				for _, out := range w.withoutFlags() {
					reported := strings.Contains(out, "node/blue-1") && strings.Contains(out, "no longer manages them")
					if reported != (want != "") || !strings.Contains(out, want) {
						t.Errorf("got %s", out)
					}
				}
			})
		})
	}
}
