package explain_test

import (
	"errors"
	"strings"
	"testing"

	"underlay/internal/rights"
)

func TestFollowedPods_MissingPermissionIsTheFix(t *testing.T) {
	withMembersThatFollowPods(t, func(w *cluster, check func(want)) {
		w.addSecondNodeAsMember()
		refusal := errors.New(`User "system:serviceaccount:kube-system:ccm" cannot list resource "endpointslices"`)
		w.warn("shop", "Service", "web", "UnwatchedTraffic", rights.Explain(refusal, rights.EndpointSlices).Error())
		check(want{"pools", "cannot list", "--resource=endpointslices.discovery.k8s.io\nkubectl create clusterrolebinding"})
		chain, err := w.reader().Service(w.t.Context(), "shop", "web")
		if err != nil {
			w.t.Fatal(err)
		}
		if cause := chain.BrokenHop().Cause; strings.Contains(cause, "kubectl") {
			w.t.Errorf("got a command in the cause: %s", cause)
		}
	})
}
