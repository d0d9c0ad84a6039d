package routes

import (
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/neutron"
	"underlay/internal/testing/kubetest"
)

// A pair that an observation found unused must stay if a Node has registered since then that may be on that port.
func TestMayBeNodePort_NodeRegisteredAfterObservation(t *testing.T) {
	const freeServer, otherServer = "11111111-1111-4111-8111-111111111111", "22222222-2222-4222-8222-222222222222"
	newNode := func(systemUUID string) *v1.Node {
		node := kubetest.NewNode("new")
		node.Status.NodeInfo.SystemUUID = systemUUID
		return node
	}
	observed := kubetest.NewNode("observed")
	obs := &observation{
		nodes:  map[string]*v1.Node{observed.Name: observed},
		actual: Actual{ports: neutron.IndexPorts([]neutron.Port{{ID: "free", DeviceID: freeServer}, {ID: "other", DeviceID: otherServer}})},
	}
	for name, tt := range map[string]struct {
		node *v1.Node
		want bool
	}{
		"on that port":            {newNode(freeServer), true},
		"its port is not found":   {newNode(""), true},
		"on another port":         {newNode(otherServer), false},
		"part of the observation": {observed, false},
	} {
		c := &Controller{nodes: func() []*v1.Node { return []*v1.Node{tt.node} }}
		if got := c.mayBeNodePort(obs, "free"); got != tt.want {
			t.Errorf("%s: got %t, want %t", name, got, tt.want)
		}
	}
}
