package explain_test

import (
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
)

// withMembersThatFollowPods runs a test on three nodes, with a Service of the provider ovn that has one pod on the first.
func withMembersThatFollowPods(t *testing.T, test func(w *cluster, check func(want))) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 3)
		w.configure("lb-provider=ovn", "manage-security-groups=true")
		s := newService("web")
		local(s)
		s.Spec.Ports[1].Protocol = v1.ProtocolUDP
		w.create(s)
		w.create(w.pods("web", 1))
		pod := w.pod("web", 0)
		pod.Spec.Containers[0].Ports[1].Protocol = v1.ProtocolUDP
		w.create(pod)
		w.serve(s)
		test(w, func(wanted want) {
			t.Helper()
			chain, err := w.reader().Service(t.Context(), "shop", "web")
			w.check(chain, err, wanted)
		})
	})
}

func TestFollowedPods_OtherNodesAreNotMissing(t *testing.T) {
	withMembersThatFollowPods(t, func(_ *cluster, check func(want)) {
		check(want{cause: "the members follow the pods"})
	})
}

func TestFollowedPods_NodeWithPodIsMissing(t *testing.T) {
	withMembersThatFollowPods(t, func(w *cluster, check func(want)) {
		w.setPods(func(slice *discovery.EndpointSlice) { slice.Endpoints[0].NodeName = &w.servers[1].Name })
		check(want{"members", "The members are out of date", ""})
	})
}

func TestFollowedPods_TerminatingPodKeepsItsMember(t *testing.T) {
	withMembersThatFollowPods(t, func(w *cluster, check func(want)) {
		w.setPods(func(slice *discovery.EndpointSlice) {
			slice.Endpoints = w.pods("web", 2).Endpoints
			slice.Endpoints[1].Conditions = discovery.EndpointConditions{Ready: new(false), Serving: new(true), Terminating: new(true)}
		})
		w.addSecondNodeAsMember()
		check(want{cause: "the members follow the pods"})
	})
}

func (cl *cluster) addSecondNodeAsMember() {
	for _, pool := range cl.balancer().Pools {
		first := pool.Members[0]
		cl.cloud.AddMember(pool.ID, map[string]any{"name": cl.servers[1].Name, "address": cl.servers[1].Addresses[0], "protocol_port": first.Port, "subnet_id": first.SubnetID})
	}
}

func TestFollowedPods_MemberWithoutPod(t *testing.T) {
	withMembersThatFollowPods(t, func(w *cluster, check func(want)) {
		w.addSecondNodeAsMember()
		check(want{"pools", "may list and watch EndpointSlices", ""})
	})
}
