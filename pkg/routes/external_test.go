package routes_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"

	simulator "underlay/sandbox/openstack"
)

// A private cloud's external network lies in the cluster CIDR.
func TestExternalSubnet_NotRouted(t *testing.T) {
	for name, c := range map[string]struct {
		subnets []string
		hidden  bool
	}{
		"equal to the pod CIDR": {subnets: []string{"10.244.3.0/24"}},
		"smaller":               {subnets: []string{"10.244.3.64/26"}},
		"larger":                {subnets: []string{"10.244.2.0/23"}},
		"the network's second":  {subnets: []string{"192.0.2.0/24", "10.244.3.0/24"}},
		"not readable":          {subnets: []string{"10.244.3.0/24"}, hidden: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, findsRouter)
				office := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "office", Subnets: c.subnets, External: true})
				w.cloud.DetachSubnet(w.cloud.RouterID, w.cloud.Nodes.SubnetIDs[0])
				edge := w.cloud.AddRouter(simulator.RouterSpec{Name: "edge", SubnetIDs: w.cloud.Nodes.SubnetIDs, ExternalNetworkID: office.ID})
				if c.hidden {
					w.through = func(next http.RoundTripper) http.RoundTripper {
						return hiddenNetwork{next, office.ID, http.StatusForbidden, time.Now()}
					}
				}
				w.join(0, 1)
				w.join(3, 4)
				defer w.start().end()
				pass(time.Minute)
				w.wantNetworkOf(0, v1.ConditionFalse)
				w.wantNetworkOf(3, v1.ConditionTrue)
				if got := w.cloud.Router(edge).Routes; len(got) != 1 {
					t.Errorf("got routes %v, want only that of the first node", got)
				}
			})
		})
	}
}

func TestExternalSubnet_ListFailsLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, findsRouter)
		office := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "office", Subnets: []string{"192.0.2.0/24", "10.244.3.0/24"}, External: true})
		w.cloud.DetachSubnet(w.cloud.RouterID, w.cloud.Nodes.SubnetIDs[0])
		w.cloud.AddRouter(simulator.RouterSpec{Name: "edge", SubnetIDs: w.cloud.Nodes.SubnetIDs, ExternalNetworkID: office.ID})
		w.through = func(next http.RoundTripper) http.RoundTripper {
			return hiddenNetwork{next, office.ID, http.StatusInternalServerError, time.Now().Add(time.Minute)}
		}
		w.join(0, 1)
		defer w.start().end()
		pass(61 * time.Minute)
		w.join(2, 4)
		pass(2 * time.Minute)
		w.wantNetworkOf(2, v1.ConditionFalse)
		w.wantNetworkOf(3, v1.ConditionTrue)
	})
}

// hiddenNetwork is a Neutron that, from some time on, fails all lists of what is on one network.
type hiddenNetwork struct {
	next   http.RoundTripper
	id     string
	status int
	from   time.Time
}

func (h hiddenNetwork) RoundTrip(request *http.Request) (*http.Response, error) {
	if request.URL.Query().Get("network_id") != h.id || time.Now().Before(h.from) {
		return h.next.RoundTrip(request)
	}
	denial := httptest.NewRecorder()
	denial.Header().Set("Content-Type", "application/json")
	denial.WriteHeader(h.status)
	_, err := denial.WriteString(`{"NeutronError":{"type":"PolicyNotAuthorized","message":"disallowed by policy","detail":""}}`)
	return denial.Result(), err
}
