package explain_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
)

// A Node that registers again gets another pod CIDR. Neither its pods nor its CNI configuration may keep the old one.
func TestRebuiltAdvice_RenewsCNIConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 2)
		w.changeNode(func(n *v1.Node) {
			n.Spec.ProviderID, n.Status.NodeInfo.SystemUUID = "openstack:///11111111-1111-4111-8111-111111111111", w.servers[0].ID
		})
		chain, err := w.reader().Node(t.Context(), "worker-0")
		if err != nil {
			t.Fatal(err)
		}
		fix := fmt.Sprint(chain.BrokenHop().Fix)
		rest := fix
		// containerd needs the file to stop the pods.
		for _, step := range []string{"delete node worker-0", "spec.nodeName=worker-0", "rm -f /etc/cni/net.d/10-containerd-net.conflist", "restart kubelet"} {
			var found bool
			if _, rest, found = strings.Cut(rest, step); !found {
				t.Fatalf("%q is missing or out of order in %s", step, fix)
			}
		}
	})
}
