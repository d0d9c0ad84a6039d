package observe

import (
	"testing"

	"underlay/internal/cloud"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/spec"
)

// An annotation is blamed only if the cloud's message has its value, and the lists lack an object of that kind.
func TestReferences_OnlyUnknownNamedIDIsBlamed(t *testing.T) {
	facts := spec.Facts{
		ExternalNetworks: []neutron.Network{{ID: "public", External: true}},
		Subnets:          []neutron.Subnet{{ID: "nodes", NetworkID: "private"}},
		Ports:            []neutron.Port{{ID: "vip"}},
	}
	for _, tt := range []struct {
		key, value, refused string
		blamed              bool
	}{
		{key: "floating-network-id", value: "public", refused: "public"},
		{key: "network-id", value: "private", refused: "private"},
		{key: "subnet-id", value: "nodes", refused: "nodes"},
		{key: "port-id", value: "vip", refused: "vip"},
		{key: "subnet-id", value: "unlisted", refused: "other"},
		{key: "subnet-id", value: "unlisted", refused: "unlisted", blamed: true},
	} {
		r := referenceChecker{annotations: map[string]string{spec.Prefix + tt.key: tt.value}, facts: facts}
		got := r.checkAnnotation(spec.Prefix+tt.key, &cloud.Error{Class: cloud.ErrInvalid, Message: "Invalid input: " + tt.refused})
		if (got != nil) != tt.blamed {
			t.Errorf("%s=%s with %s refused: got %v, want blamed %t", tt.key, tt.value, tt.refused, got, tt.blamed)
		}
	}
}
