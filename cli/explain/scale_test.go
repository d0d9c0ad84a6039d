package explain_test

import (
	"context"
	"fmt"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/explain"
	"underlay/internal/owner"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/loadbalancer/spec"
	simulator "underlay/sandbox/openstack"
)

// 500 Services on 50 nodes, and a cloud that takes 300 ms for each answer: the reads are made at
// once, so that the command answers within 3 seconds. The last Service is also found by its name.
func TestScale_ThreeSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 50)
		w.service()
		blue := owner.Cluster{Name: "blue", UID: clusterUID}
		for i := range 499 {
			s := newService(fmt.Sprintf("web-%d", i))
			w.create(s, w.pods(s.Name, 2))
			name := blue.BalancerName(owner.Service{Namespace: "shop", Name: s.Name})
			var members []simulator.Attributes
			for _, server := range w.servers {
				members = append(members, simulator.Attributes{"address": server.Addresses[0], "protocol_port": 30080})
			}
			w.cloud.AddLoadBalancer(simulator.Attributes{
				"name": name, "tags": []string{name, blue.Tag()}, "vip_subnet_id": w.cloud.Nodes.SubnetIDs[0],
				"listeners": []simulator.Attributes{{"protocol": "TCP", "protocol_port": 80, "default_pool": simulator.Attributes{
					"name": "pool_0_" + name, "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN", "members": members,
				}}},
			})
		}
		w.cloud.SetLatency(simulator.LatencyProfile{Read: 300 * time.Millisecond, Write: 300 * time.Millisecond})
		for _, ask := range []struct{ kind, name string }{{"Service", "web"}, {"Service", "web-498"}, {"Node", "worker-49"}} {
			began, real := time.Now(), cpu()
			reader, follow := w.reader(), w.reader().Service
			if ask.kind == "Node" {
				follow = func(ctx context.Context, _, name string) (*explain.Chain, error) { return reader.Node(ctx, name) }
			}
			chain, err := follow(t.Context(), "shop", ask.name)
			if err != nil || len(chain.Unread()) > 0 {
				t.Errorf("%s %s: got %v and\n%s", ask.kind, ask.name, err, show(chain))
			}
			if took := time.Since(began); took > 3*time.Second {
				t.Errorf("%s %s: an answer after %s", ask.kind, ask.name, took)
			}
			t.Logf("%s %s: %s, with %s of processor time", ask.kind, ask.name, time.Since(began), cpu()-real)
		}
	})
}

// cpu is the processor time of this process, which virtual time does not stop.
func cpu() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used)
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

func TestService_ReadsOnlyItsOwnServersAndBalancers(t *testing.T) {
	for name, c := range map[string]struct{ nodes, members, lists int }{
		"few members":  {nodes: 45, members: 3},
		"many members": {nodes: 45, members: 45, lists: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newCluster(t, c.nodes)
			for _, server := range w.servers[c.members:] {
				kubetest.Update(t, w.kube.CoreV1().Nodes(), server.Name, func(n *v1.Node) {
					metav1.SetMetaDataLabel(&n.ObjectMeta, v1.LabelNodeExcludeBalancers, "true")
				})
			}
			service := newService("web")
			service.Annotations = map[string]string{spec.Prefix + "max-member-nodes": "0"}
			w.create(service, w.pods("web", 1), w.pod("web", 0))
			w.serve(service)
			w.cloud.ResetCalls()
			chain, err := w.reader().Service(t.Context(), "shop", "web")
			if err != nil || len(chain.Unread()) > 0 {
				t.Fatalf("%s: got %v and\n%s", name, err, show(chain))
			}
			calls := map[string]int{}
			for _, call := range w.cloud.Calls() {
				if !call.Query.Has("tags") {
					calls[call.Pattern]++
				}
			}
			wholeLists := calls["GET /v2/lbaas/loadbalancers"] + calls["GET /v2/lbaas/healthmonitors"]
			if wholeLists > 0 || calls["GET /servers/detail"] != c.lists || calls["GET /servers/{id}"] != c.members*(1-c.lists) {
				t.Errorf("%s: got %v", name, calls)
			}
		})
	}
}
