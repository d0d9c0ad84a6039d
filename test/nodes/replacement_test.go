//go:build linux

package nodes

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/internal/testing/skip"
	"underlay/test/internal/lab"
	"underlay/test/internal/tenant"
)

// The two Services of the tests lead to the same pod.
const (
	limited   = "limited"   // max-member-nodes: 2
	unlimited = "unlimited" // max-member-nodes: 0
)

// drainTime is the time from the cordon of a node to the deletion of its server.
const drainTime = 30 * time.Second

// TestReplacementCostOnOVN counts the connections that the provider ovn loses while every node is replaced.
func TestReplacementCostOnOVN(t *testing.T) {
	needNodes(t)
	if !built.OnOVN() || skip.Meant("ovn") {
		skip.Missing(t, "ovn", "needs an OpenStack with OVN; `make test-ovn` starts one")
	}
	options := built
	options.Name = "replace-ovn"
	replaceNodesUnderLoad(t, options)
}

// TestReplacementCostOnAmphorae does the same with real amphorae.
func TestReplacementCostOnAmphorae(t *testing.T) {
	needNodes(t)
	if os.Getenv("UNDERLAY_OPENSTACK_AMPHORAE") == "" {
		skip.Missing(t, "amphora", "no real amphorae; `make test-ingress` starts an OpenStack with them")
	}
	options := built
	options.Name, options.RealAmphorae = "replace-amp", true
	replaceNodesUnderLoad(t, options)
}

// replaceNodesUnderLoad replaces three workers. The pod runs on the control plane node, which stays and is not a
// member, so only the change of members can lose a connection.
func replaceNodesUnderLoad(t *testing.T, options lab.Options) {
	options.Balancers, options.NodeGrace = true, 2*time.Minute
	w := startLab(t, options)
	files, err := w.StaticPod(t.Context())
	w.must(err)
	old, fresh := []string{"node-2", "node-3", "node-4"}, []string{"node-5", "node-6", "node-7"}
	w.add(lab.MachineSpec{Name: "node-1", ControlPlane: true, StaticPod: true, Files: files})
	for _, name := range old {
		w.add(lab.MachineSpec{Name: name})
	}
	w.untilReady(append([]string{"node-1"}, old...)...)
	w.kubectl("label", "--overwrite", "node", "node-1", corev1.LabelNodeExcludeBalancers+"=true")
	w.addPod("page-1", "page", "node-1")
	for name, limit := range map[string]string{limited: "2", unlimited: "0"} {
		w.expose(name, map[string]string{"max-member-nodes": limit}, func(s *corev1.ServiceSpec) {
			s.Ports = []corev1.ServicePort{{Port: 80, TargetPort: intstr.FromInt32(pagePort)}}
		})
	}
	w.untilPoolsHave(old)

	w.step("every node is drained and replaced", func(w *testLab) {
		with, without := w.countLosses(func() {
			for _, name := range old { // as Cluster API does
				w.kubectl("taint", "node", name, "node.cluster.x-k8s.io/outdated-revision:PreferNoSchedule")
			}
			for i, name := range old {
				w.add(lab.MachineSpec{Name: fresh[i]})
				w.untilReady(fresh[i])
				w.kubectl("cordon", name)
				time.Sleep(drainTime)
				w.deleteNode(name)
			}
			w.untilPoolsHave(fresh)
		})
		if with.share() > without.share()+0.01 {
			w.t.Errorf("the limit loses %s connections, and no limit loses %s", with, without)
		}
	})
	if t.Failed() {
		return // the next step needs the new nodes
	}
	// A member of a smaller pool has a larger share of the connections, so this step only logs the losses.
	w.step("a member is deleted without a drain", func(w *testLab) {
		members, err := w.servingAddresses(w.t.Context(), limited)
		w.must(err)
		at := slices.IndexFunc(fresh, func(name string) bool { return slices.Contains(members, w.machine(name).Address) })
		w.countLosses(func() {
			w.deleteNode(fresh[at])
			w.untilPoolsHave(slices.Delete(slices.Clone(fresh), at, at+1))
		})
	})
}

// deleteNode deletes the server of a node, and then its Node.
func (l *testLab) deleteNode(name string) {
	l.t.Helper()
	l.must(l.Remove(l.t.Context(), l.machine(name)))
	l.kubectl("delete", "node", name, "--ignore-not-found")
	l.log(name + " is deleted")
}

// losses are the connections to a Service that failed, of all that were made.
type losses struct {
	failed []string
	all    int
}

func (l losses) share() float64 { return float64(len(l.failed)) / float64(l.all) }
func (l losses) String() string { return fmt.Sprintf("%d of %d", len(l.failed), l.all) }

// countLosses loads both Services at the same time, and logs what they lose with and without the limit.
func (l *testLab) countLosses(during func()) (with, without losses) {
	l.t.Helper()
	for _, name := range []string{limited, unlimited} {
		l.always("get", pageAt(l.address(name)), by("page-1"))
	}
	with.failed, with.all, _ = l.underLoad(pageAt(l.address(limited)), func() {
		without.failed, without.all, _ = l.underLoad(pageAt(l.address(unlimited)), during)
	})
	l.log(fmt.Sprintf("lost connections: %s with a limit of two, %s without a limit", with, without))
	for name, lost := range map[string]losses{limited: with, unlimited: without} {
		if len(lost.failed) > 0 {
			l.log(fmt.Sprintf("%s: the first loss was at %s, and the last at %s", name, lost.failed[0], lost.failed[len(lost.failed)-1]))
		}
	}
	return with, without
}

// untilPoolsHave waits until one Service uses at least two of the nodes, and the other all of them. A full pool can
// exceed its limit, because it also takes the first node of the Service's order.
func (l *testLab) untilPoolsHave(nodes []string) {
	l.t.Helper()
	var addresses []string
	for _, name := range nodes {
		addresses = append(addresses, l.machine(name).Address)
	}
	stale := func(address string) bool { return !slices.Contains(addresses, address) }
	for name, want := range map[string]int{limited: 2, unlimited: len(nodes)} {
		l.address(name)
		l.until(balancerTime, func(ctx context.Context) string {
			got, err := l.servingAddresses(ctx, name)
			if len(got) < want || slices.ContainsFunc(got, stale) {
				return fmt.Sprintf("%s has the members %v (%v), want at least %d of %v", name, got, err, want, addresses)
			}
			return ""
		})
	}
}

// servingAddresses returns the members of a Service that get new connections, or an error while an update is pending.
func (l *testLab) servingAddresses(ctx context.Context, service string) ([]string, error) {
	id := l.service(service).Annotations[annotation+"load-balancer-id"]
	balancers, err := l.Cloud.Balancers(ctx, l.Network.ID)
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(balancers, func(b tenant.Balancer) bool { return b.ID == id && b.Status == "ACTIVE" })
	if at < 0 {
		return nil, fmt.Errorf("load balancer %q is not ACTIVE", id)
	}
	if err := l.Cloud.ReadBalancer(ctx, &balancers[at]); err != nil {
		return nil, err
	}
	var addresses []string
	for _, pool := range balancers[at].Pools {
		for _, m := range pool.Serving {
			if m.AdminUp && m.Weight > 0 {
				addresses = append(addresses, m.Address)
			}
		}
	}
	return addresses, nil
}
