package spec_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	discovery "k8s.io/api/discovery/v1"

	"underlay/pkg/loadbalancer/spec"
)

func TestRestrict_Annotations(t *testing.T) {
	ref := "https://barbican.example.com/v1/containers/" + id("9")
	for _, c := range []struct{ name, value, by string }{
		{"subnet-id", nodesV4, "cloud-ids"}, {"network-id", nodesNet, "cloud-ids"}, {"additional-subnet-id", nodesV6, "cloud-ids"},
		{"port-id", id("9"), "cloud-ids"}, {"member-subnet-id", nodesV4, "cloud-ids"}, {"floating-network-id", publicNet, "cloud-ids"},
		{"floating-subnet-id", publicV4, "cloud-ids"}, {"floating-subnet", "public-*", "cloud-ids"}, {"floating-subnet-tags", "a", "cloud-ids"},
		{"flavor-id", id("9"), "cloud-ids"}, {"availability-zone", "a", "cloud-ids"}, {"vip-security-group-ids", id("9"), "cloud-ids"},
		{"default-tls-container-ref", ref, "certificates"}, {"port.https.default-tls-container-ref", ref, "certificates"},
		{"port.443.sni-container-refs", ref, "certificates"},
		{"default-tls-container-ref", " ", ""}, {"subnet-id", "", ""}, {"tls-secrets", "web", ""}, {"load-balancer-id", id("9"), ""}, {"class", "", ""},
	} {
		for _, restrict := range []string{"sharing", "certificates", "cloud-ids", "all"} {
			in := input(web(), worker("n1", "10.0.0.11"))
			in.Config.Restrict, in.Config.DefaultTLSContainerRef = []string{restrict}, ref
			in.Service.Annotations = map[string]string{spec.Prefix + c.name: c.value, "subnet-id": "of another program"}
			before := maps.Clone(in.Service.Annotations)
			_, err := spec.Read(in)
			problems := spec.Problems(err)
			refused := len(problems) == 1 && problems[0].Key == spec.Prefix+c.name && strings.Contains(problems[0].Message, "restrict="+c.by)
			if want := c.by != "" && (restrict == c.by || restrict == "all"); refused != want || !want && err != nil {
				t.Errorf("%s=%q with restrict=%s: got %v", c.name, c.value, restrict, err)
			}
			if !maps.Equal(before, in.Service.Annotations) {
				t.Errorf("%s: Read changed the Service", c.name)
			}
		}
	}
}

// The members of a refused Service still follow the nodes, but not into a subnet that it may not name.
func TestRestrict_RefusedSubnetIsNotUsed(t *testing.T) {
	n := worker("n1", "10.0.0.11")
	in := input(web(), n)
	in.Config.Restrict, in.Service.Annotations[spec.Prefix+"member-subnet-id"] = []string{"cloud-ids"}, otherV4
	intent, _ := spec.Read(in)
	desired, _, err := intent.Resolve(cloud(n))
	if err != nil {
		t.Fatal(err)
	}
	if got := at(desired.Balancer.Listeners[0].Pool.Members[0].SubnetID); got == otherV4 {
		t.Errorf("the member is in subnet %s", got)
	}
}

func TestRestrict_Members(t *testing.T) {
	in, f := byPods(slice(discovery.AddressTypeIPv4, "http", 8080, "10.244.0.2 serving terminating", "10.0.0.11 serving terminating", "10.0.0.99", "::ffff:10.0.0.98", "10.0.0.97 none"))
	members := func() (all []string, notices []spec.Notice) {
		_, desired, notices := resolve(t, in, f)
		for _, m := range desired.Balancer.Listeners[0].Pool.Members {
			all = append(all, m.Address+"="+at(m.Weight))
		}
		return all, notices
	}
	in.Config.Restrict = []string{"members"}
	got, notices := members()
	if !slices.Equal(got, []string{"10.0.0.11=1", "10.244.0.2=1"}) || reasons(notices) != spec.EndpointsLeftOut || !strings.HasSuffix(notices[0].Message, ": 10.0.0.98, 10.0.0.99") {
		t.Errorf("got members %v and notices %v", got, notices)
	}
	in.ClusterCIDRs, in.Nodes[0].Spec.PodCIDRs = nil, []string{"10.244.0.0/24"}
	if again, _ := members(); !slices.Equal(again, got) {
		t.Errorf("by the pod CIDRs of the nodes: got members %v", again)
	}
	in.Config.Restrict = nil
	if got, notices := members(); len(got) != 4 || len(notices) > 0 {
		t.Errorf("by default: got members %v and notices %v", got, notices)
	}
}
