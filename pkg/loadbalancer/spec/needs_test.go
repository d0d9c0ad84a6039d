package spec_test

import "testing"

// With a subnet for the members alone, the VIP is in the subnet of a node still.
func TestNeeds_MemberSubnetNeedsPorts(t *testing.T) {
	n := worker("n1", "10.0.0.11")
	w, _, _ := resolve(t, input(annotated(map[string]string{"member-subnet-id": otherV4}), n), cloud(n))
	if !w.Needs().Ports {
		t.Error("the ports of nodes are not looked for")
	}
}
