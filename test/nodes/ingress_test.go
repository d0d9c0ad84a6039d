//go:build linux

package nodes

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/skip"
	"underlay/test/internal/lab"
	"underlay/test/internal/traefik"
)

const (
	ingressGuide   = "docs/how-to/run-an-ingress-controller.md"
	traefikExample = "examples/ingress/traefik.yaml"
)

var yamlBlock = regexp.MustCompile("(?s)```yaml\n(.*?)```")

// TestIngress_Amphora follows the guide: Traefik on real nodes, behind a real amphora. `make test-ingress` runs it.
func TestIngress_Amphora(t *testing.T) {
	needNodes(t)
	if os.Getenv("UNDERLAY_OPENSTACK_AMPHORAE") == "" {
		skip.Missing(t, "amphora", "no real amphorae; `make test-ingress` starts an OpenStack with them")
	}
	options := built
	options.Name, options.Balancers, options.RealAmphorae, options.NodeGrace = "ingress", true, true, 2*time.Minute
	w := startLab(t, options)
	files, err := w.StaticPod(t.Context())
	w.must(err)
	images := []string{traefik.Archive(built.Dir)}
	w.add(lab.MachineSpec{Name: "node-1", ControlPlane: true, StaticPod: true, Files: files, Images: images},
		lab.MachineSpec{Name: "node-2", Images: images}, lab.MachineSpec{Name: "node-3", Images: images})
	w.untilReady("node-1", "node-2", "node-3")
	web := w.addPod("web-1", "web", "node-2")
	w.kubectl("expose", "pod", web.Name, "--name=web", "--port=80", fmt.Sprint("--target-port=", pagePort))

	w.deployTraefik(w.Network.Subnet.String())
	w.applyText(yamlBlock.FindStringSubmatch(w.readSource(ingressGuide))[1])
	page := pageAt(w.ingressAddress("web"))

	w.step("the application sees the client's address", func(w *testLab) { w.seesClient(page) })
	if t.Failed() {
		return // nothing below can hold
	}
	w.step("a pod reaches the public address", func(w *testLab) { w.reachesFromInside(web, page) })
	w.step("a rolling update loses no request", func(w *testLab) { w.rollTraefik(page) })
	w.step("the same with the policy Cluster", func(w *testLab) {
		w.deployTraefik(w.Network.Subnet.String() + "," + lab.ClusterCIDR.String())
		w.kubectl("-n", "traefik", "patch", "service", "traefik", "-p", `{"spec":{"externalTrafficPolicy":"Cluster"}}`)
		w.untilNoMonitors()
		w.seesClient(page)
		w.reachesFromInside(web, page)
		w.rollTraefik(page)
	})
}

func (l *testLab) readSource(path string) string {
	l.t.Helper()
	content, err := os.ReadFile(filepath.Join(built.Root, path))
	l.must(err)
	return string(content)
}

func (l *testLab) applyText(manifest string) {
	l.t.Helper()
	file := filepath.Join(l.t.TempDir(), "manifest.yaml")
	l.must(os.WriteFile(file, []byte(manifest), 0o600))
	l.kubectl("apply", "-f", file)
}

func (l *testLab) deployTraefik(trusted string) {
	l.t.Helper()
	l.applyText(strings.ReplaceAll(l.readSource(traefikExample), "TRUSTED_RANGES", trusted))
	l.untilTraefikRolled()
}

// untilTraefikRolled waits until only the pods of the newest template exist.
func (l *testLab) untilTraefikRolled() {
	l.t.Helper()
	l.kubectl("-n", "traefik", "rollout", "status", "deployment/traefik", "--timeout=5m")
	l.until(2*time.Minute, func(ctx context.Context) string {
		pods, err := l.Client.CoreV1().Pods("traefik").List(ctx, metav1.ListOptions{})
		if err != nil {
			return err.Error()
		}
		if len(pods.Items) != 2 {
			return fmt.Sprintf("Traefik has %d pods", len(pods.Items))
		}
		return ""
	})
}

// ingressAddress waits until Traefik has copied the address of its Service to an Ingress.
func (l *testLab) ingressAddress(name string) (address string) {
	l.t.Helper()
	l.until(balancerTime, func(ctx context.Context) string {
		ingress, err := l.Client.NetworkingV1().Ingresses("default").Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err.Error()
		}
		if len(ingress.Status.LoadBalancer.Ingress) == 0 {
			return "the Ingress has no address"
		}
		address = ingress.Status.LoadBalancer.Ingress[0].IP
		return ""
	})
	l.log("the Ingress has the address " + address)
	return address
}

// untilNoMonitors waits until the load balancer has followed a change to the policy Cluster.
func (l *testLab) untilNoMonitors() {
	l.t.Helper()
	l.until(balancerTime, func(ctx context.Context) string {
		balancers, err := l.Cloud.Balancers(ctx, l.Network.ID)
		if err != nil || len(balancers) != 1 || balancers[0].Status != "ACTIVE" {
			return fmt.Sprintf("got the load balancers %v (%v), want one that is ACTIVE", balancers, err)
		}
		if err := l.Cloud.ReadBalancer(ctx, &balancers[0]); err != nil {
			return err.Error()
		}
		for _, pool := range balancers[0].Pools {
			if pool.Monitor != nil {
				return "a pool has a health monitor"
			}
		}
		return ""
	})
}

// fromClient reports whether the application has seen the computer outside.
func (l *testLab) fromClient(a asked) bool {
	return strings.HasPrefix(a.source, l.OutsideAddress().Addr().String()+" by way of ")
}

func (l *testLab) seesClient(page string) {
	l.t.Helper()
	l.always("get", page, func(all []asked) bool {
		return !slices.ContainsFunc(all, func(a asked) bool { return !l.fromClient(a) })
	})
	l.log("the application sees the client")
}

// reachesFromInside wants the request of a pod to pass the load balancer, so that it has an address of the external network.
func (l *testLab) reachesFromInside(from pod, page string) {
	l.t.Helper()
	out, err := l.probe(l.t.Context(), from, "get", page)
	l.must(err)
	source, _, _ := strings.Cut(out, " ")
	if seen, err := netip.ParseAddr(source); err != nil || !l.OutsideAddress().Contains(seen) {
		l.t.Errorf("got %q, want a source in %s", out, l.OutsideAddress().Masked())
	}
}

func (l *testLab) rollTraefik(page string) {
	l.t.Helper()
	failed, all, answers := l.underLoad(page, func() {
		l.kubectl("-n", "traefik", "rollout", "restart", "deployment/traefik")
		l.untilTraefikRolled()
	})
	if len(failed) > 0 {
		l.t.Errorf("%d of %d requests failed: %s", len(failed), all, strings.Join(failed[:min(5, len(failed))], "\n"))
	}
	if ways := sourcesOf(answers); len(ways) != 4 || slices.ContainsFunc(answers, func(a asked) bool { return !l.fromClient(a) }) {
		l.t.Errorf("the application saw %q, want the client by way of two old and two new pods", ways)
	}
	l.log(fmt.Sprintf("%d requests while Traefik was replaced", all))
}
