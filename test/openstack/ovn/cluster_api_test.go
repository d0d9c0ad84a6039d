//go:build linux

package ovn_test

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"underlay/test/internal/packets"
	"underlay/test/internal/testcluster"
)

// TestOVN_ClusterAPIRollingUpdate replaces three nodes in Cluster API's order, under traffic and without a health monitor.
func TestOVN_ClusterAPIRollingUpdate(t *testing.T) {
	const (
		// drainTime is fixed, because Cluster API does not wait for the load balancer.
		drainTime = 30 * time.Second
		// deadTime is how long a Node stays Ready after its server has stopped answering.
		deadTime = 10 * time.Second
	)
	s := newSuite(t, openCloud(t), packets.PodsCIDR)
	s.Lead()
	s.join(t, 1, 3)
	old, replacements := []string{"node-1", "node-2", "node-3"}, []string{"node-4", "node-5", "node-6"}
	s.Serve("web", nil, testcluster.TCP(80))
	s.answer("web", old...)
	address := s.AddressWithin(balancerTime, "web") + ":80"
	s.served(t, "tcp", packets.OutsideAddress, address, old...)

	watched, stop := context.WithCancel(t.Context())
	var client sync.WaitGroup
	defer client.Wait()
	defer stop()
	client.Go(func() {
		if failed := s.watch(watched, address); len(failed) > 0 {
			t.Errorf("%d connections failed:\n%s", len(failed), strings.Join(failed, "\n"))
		}
	})

	s.OutdateMachines(old...)
	for i, name := range replacements {
		t.Logf("%s create %s", time.Now().Format(time.TimeOnly), name)
		s.CreateMachine(name)
		// Like kube-proxy, answer before the node is initialized.
		s.nodes[name] = packets.Pod{Host: packets.NewHost(t, name, s.Member(name).ServerID)}
		s.answer("web", name)
		s.AwaitMachine(settleTime, name)
		t.Logf("%s cordon %s", time.Now().Format(time.TimeOnly), old[i])
		s.DeleteMachine(old[i], func() {
			time.Sleep(drainTime)
			s.silence(old[i])
			time.Sleep(deadTime)
		})
	}
	s.Settled(settleTime)
	s.served(t, "tcp", packets.OutsideAddress, address, replacements...)
	stop()
	client.Wait()
	s.Forget("web")
}
