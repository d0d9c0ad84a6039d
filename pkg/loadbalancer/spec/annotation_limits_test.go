package spec_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec"
	"underlay/pkg/loadbalancer/tree"
)

func TestLength_LimitsOfTheCloud(t *testing.T) {
	for name, limit := range map[string]int{
		"port-description": 255, "availability-zone": 255, "lb-provider": 64, "tls-ciphers": 2048, "port.https.tls-ciphers": 2048,
		"default-tls-container-ref": 255, "sni-container-refs": 255,
	} {
		for _, length := range []int{limit, limit + 1} {
			in := input(annotated(map[string]string{"default-tls-container-ref": cert, name: strings.Repeat("a", length)}))
			in.Config.ContainerStore = "external"
			err := unreadable(in)
			if named := err != nil && strings.Contains(err.Error(), spec.Prefix+name); named != (length > limit) {
				t.Errorf("%s with %d characters: got %v", name, length, err)
			}
		}
	}
	if err := unreadable(input(annotated(map[string]string{"port-description": strings.Repeat("ü", 255)}))); err != nil {
		t.Errorf("characters are counted as bytes: %v", err)
	}
}

// Kubernetes allows 256 KiB for all annotations of an object, those that the controller writes included.
func TestLength_SettingsAnnotation(t *testing.T) {
	for _, a := range setting.Annotations {
		for _, unit := range []string{"a", " ", ",", "," + strings.Repeat("a", 200)} {
			s := annotated(map[string]string{"default-tls-container-ref": cert})
			s.Annotations[a.Key()] = "h2" + strings.Repeat(unit, 200_000/len(unit))
			intent, _ := spec.Read(input(s))
			if got := len(intent.Settings(tree.Actual{}, true)); got > 1000 {
				t.Errorf("%s of 200 kB of %q: the settings have %d bytes", a.Name, unit, got)
			}
		}
	}
	s := annotated(map[string]string{"default-tls-container-ref": cert})
	for i := range int32(100) {
		s.Spec.Ports = append(s.Spec.Ports, v1.ServicePort{Port: 1000 + i, NodePort: 31000 + i})
		s.Annotations[fmt.Sprintf("%sport.%d.tls-ciphers", spec.Prefix, 1000+i)] = strings.Repeat("a", 2000)
	}
	if _, err := spec.Read(input(s)); err == nil {
		t.Error("got no problem for 200 kB in the annotations of 100 ports")
	}
}

func TestTags_ReservedPrefix(t *testing.T) {
	const tag = "underlay_unwatched"
	n := worker("n1", "10.0.0.11")
	in, f := input(annotated(map[string]string{"tags": "blue," + tag}), n), cloud(n)
	if got := complaints(in, f); len(got) != 1 || !strings.Contains(got[0], "reserved") {
		t.Errorf("a new Service: got %q, want that the prefix is reserved", got)
	}
	in.Service.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "203.0.113.9"}}
	for _, has := range [][]string{nil, {tag}} {
		f.Balancer = &tree.Balancer{ID: "lb", Tags: has}
		_, desired, notices := resolve(t, in, f)
		tags, notice := desired.Balancer.Tags, noticeOf(notices, spec.SettingNotSupported)
		if kept := has != nil; slices.Contains(tags, tag) != kept || strings.Contains(notice, tag) == kept || !slices.Contains(tags, "blue") {
			t.Errorf("a load balancer with the tags %v: got %v and the notice %q", has, tags, notice)
		}
	}
	in = input(web(), n)
	in.Config.Tags = "underlay_production"
	if _, desired, _ := resolve(t, in, cloud(n)); !slices.Contains(desired.Balancer.Tags, in.Config.Tags) {
		t.Errorf("got the tags %v, want that of cloud.conf", desired.Balancer.Tags)
	}
}
