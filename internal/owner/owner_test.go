package owner_test

import (
	"strings"
	"testing"
	"unicode/utf8"

	"pgregory.net/rapid"

	"underlay/internal/owner"
	_ "underlay/internal/testing/seeded"
)

var (
	cluster = owner.Cluster{Name: "blue", UID: "0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11"}
	web     = owner.Service{Namespace: "shop", Name: "web", UID: "5d8c5c1e-8f1e-4a39-9a56-0f6ad4c7f1b2"}
)

func TestNames(t *testing.T) {
	for got, want := range map[string]string{
		cluster.BalancerName(web):                       "kube_service_blue_shop_web",
		owner.LegacyBalancerName(web):                   "a5d8c5c1e8f1e4a399a560f6ad4c7f1b",
		owner.PartName("pool", 2, "kube_service_b_s_w"): "pool_2_kube_service_b_s_w",
		owner.SecurityGroupName(web):                    "lb-sg-5d8c5c1e-8f1e-4a39-9a56-0f6ad4c7f1b2-shop-web",
		cluster.Tag():                                   "underlay_cluster_0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestIdentity_RoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := owner.Cluster{Name: rapid.StringMatching(`[a-z0-9-]{1,300}`).Draw(t, "cluster"), UID: cluster.UID}
		s := owner.Service{
			Namespace: rapid.StringMatching(`[a-z0-9]{1,63}`).Draw(t, "namespace"),
			Name:      rapid.StringMatching(`[a-z0-9]{1,63}`).Draw(t, "name"), UID: web.UID,
		}
		for _, text := range []string{c.BalancerDescription(s), c.FloatingIPDescription(s), c.SecurityGroupDescription(s)} {
			if got := owner.DescribedCluster(text); got != c.UID || len(text) > owner.MaxName {
				t.Fatalf("%q: got identity %q and %d bytes", text, got, len(text))
			}
		}
		if got := owner.TaggedCluster([]string{"a", c.BalancerName(s), c.Tag()}); got != c.UID {
			t.Fatalf("got identity %q of the tags", got)
		}
	})
}

func TestIdentity_ForeignText(t *testing.T) {
	for _, text := range []string{"", "web server", "[underlay_cluster_", owner.FloatingIPPrefix + "a/b from cluster blue"} {
		if got := owner.DescribedCluster(text); got != "" {
			t.Errorf("%q: got %q, want none", text, got)
		}
	}
	if got := owner.TaggedCluster([]string{"kube_service_blue_shop_web"}); got != "" {
		t.Errorf("got %q, want none", got)
	}
}

// An object without a cluster mark may be ours; one that names another Service is not.
func TestFloatingIPsOfOthers(t *testing.T) {
	green := owner.Cluster{Name: "blue", UID: "another"}
	api := owner.Service{Namespace: "shop", Name: "api"}
	for description, want := range map[string]bool{
		"": false, "mine": false, owner.FloatingIPPrefix + "shop/web from cluster blue": false, owner.FloatingIPPrefix + "shop/web-2 from cluster blue": true,
		cluster.FloatingIPDescription(web): false, cluster.KeptFloatingIPDescription(web): false, cluster.KeptFloatingIPDescription(api): true,
		green.FloatingIPDescription(web): true, green.KeptFloatingIPDescription(web): true,
	} {
		if got := cluster.IsForeignFloatingIP(web, description); got != want {
			t.Errorf("%q: got %v, want %v", description, got, want)
		}
	}
}

func TestCut_WholeRunes(t *testing.T) {
	got := owner.TruncateName(strings.Repeat("x", 254) + "é")
	if got != strings.Repeat("x", 254) {
		t.Errorf("got %d bytes ending in %q", len(got), got[250:])
	}
}

// The cloud stores an invalid UTF-8 description differently, so every comparison would find it changed.
func TestCut_LongClusterName(t *testing.T) {
	for _, name := range []string{strings.Repeat("é", 200), strings.Repeat("日", 200), strings.Repeat("x", 300), "x" + strings.Repeat("é", 200)} {
		c := owner.Cluster{Name: name, UID: cluster.UID}
		for _, text := range []string{c.BalancerDescription(web), c.FloatingIPDescription(web), c.SecurityGroupDescription(web)} {
			if !utf8.ValidString(text) || len(text) > owner.MaxName || owner.DescribedCluster(text) != c.UID {
				t.Errorf("got %q, %d bytes", text, len(text))
			}
		}
	}
}

// A floating IP is recognized by its Service, whatever the cluster's name was when it was created. A kept one no longer
// counts as created, and vice versa.
func TestDescription_FloatingIP(t *testing.T) {
	renamed, other := owner.Cluster{Name: "green", UID: cluster.UID}, owner.Cluster{Name: cluster.Name, UID: web.UID}
	api := owner.Service{Namespace: web.Namespace, Name: "api", UID: web.UID}
	created, kept := cluster.FloatingIPDescription(web), cluster.KeptFloatingIPDescription(web)
	if !renamed.CreatedFloatingIP(web, created) || !renamed.KeptFloatingIP(web, kept) {
		t.Errorf("not known again: %q, %q", created, kept)
	}
	if cluster.CreatedFloatingIP(web, kept) || cluster.KeptFloatingIP(web, created) {
		t.Error("made and kept are not told apart")
	}
	if other.CreatedFloatingIP(web, created) || cluster.CreatedFloatingIP(api, created) || (owner.Cluster{Name: "blue"}).CreatedFloatingIP(web, created) {
		t.Errorf("%q was taken by another cluster or Service", created)
	}
}

// OpenStack Magnum and cluster-api-janitor-openstack find what a cluster left by these prefixes and suffixes. Kept
// floating IPs must not match.
func TestDescription_DeletionToolsMatch(t *testing.T) {
	for text, ends := range map[string][2]string{
		cluster.BalancerDescription(web):       {"Kubernetes external service shop/web ", " from cluster blue"},
		cluster.FloatingIPDescription(web):     {"Floating IP for Kubernetes external service shop/web ", " from cluster blue"},
		cluster.SecurityGroupDescription(web):  {"Security Group for shop/web ", " Service LoadBalancer in cluster blue"},
		cluster.KeptFloatingIPDescription(web): {"Floating IP kept for Kubernetes external service shop/web ", " from cluster blue"},
	} {
		if !strings.HasPrefix(text, ends[0]) || !strings.HasSuffix(text, ends[1]) {
			t.Errorf("got %q, want %q … %q", text, ends[0], ends[1])
		}
	}
}

// The names of Magnum's clusters are UUIDs, which it looks for at the end: the Service's name is cut.
func TestDescription_LongServiceName(t *testing.T) {
	magnum := owner.Cluster{Name: "7d0f1c9e-6d3a-4f0e-8f5e-2f1f5b7c9a10", UID: cluster.UID}
	long := owner.Service{Namespace: strings.Repeat("n", 63), Name: strings.Repeat("s", 62) + "1"}
	next := owner.Service{Namespace: long.Namespace, Name: strings.Repeat("s", 62) + "2"}
	for text, known := range map[string]func(owner.Cluster, owner.Service, string) bool{
		magnum.BalancerDescription(long):       nil,
		magnum.FloatingIPDescription(long):     owner.Cluster.CreatedFloatingIP,
		magnum.SecurityGroupDescription(long):  owner.Cluster.CreatedSecurityGroup,
		magnum.KeptFloatingIPDescription(long): owner.Cluster.KeptFloatingIP,
	} {
		if !strings.HasSuffix(text, " cluster "+magnum.Name) || len(text) > owner.MaxName || !magnum.Marked(nil, text) {
			t.Errorf("got %q", text)
		}
		if known != nil && (!known(cluster, long, text) || known(cluster, next, text)) {
			t.Errorf("%q is not told to be of this Service only", text)
		}
	}
	if text := magnum.FloatingIPDescription(long); cluster.IsForeignFloatingIP(long, text) || !cluster.IsForeignFloatingIP(next, text) {
		t.Errorf("%q is not told from one of another Service", text)
	}
}

// Release 0.1.0 wrote the identity after the cluster's name, and had other words for groups.
func TestDescription_Format1(t *testing.T) {
	end := "Kubernetes external service shop/web from cluster green [" + cluster.Tag() + "]"
	api, other := owner.Service{Namespace: "shop", Name: "api"}, owner.Cluster{Name: "green", UID: web.UID}
	for text, known := range map[string]func(owner.Cluster, owner.Service, string) bool{
		"Floating IP for " + end:      owner.Cluster.CreatedFloatingIP,
		"Floating IP kept for " + end: owner.Cluster.KeptFloatingIP,
		"Security group for " + end:   owner.Cluster.CreatedSecurityGroup,
	} {
		if !known(cluster, web, text) || known(cluster, api, text) || known(other, web, text) {
			t.Errorf("%q is not told to be of this Service only", text)
		}
		if !owner.HasClusterMark(text) || !cluster.Marked(nil, text) || cluster.IsForeignFloatingIP(web, text) {
			t.Errorf("%q is not told to be of this cluster", text)
		}
	}
	if text := cluster.SecurityGroupDescription(web); !cluster.CreatedSecurityGroup(web, text) || other.CreatedSecurityGroup(web, text) {
		t.Errorf("%q is not told to be of this cluster only", text)
	}
}

// Neither a namespace nor a Service has an underscore in its name, but a cluster may.
func TestNamesOfThisCluster(t *testing.T) {
	for name, want := range map[string]bool{
		cluster.BalancerName(web): true, "kube_service_blue_green_shop_web": false, "kube_service_green_shop_web": false, "web": false,
	} {
		if got := cluster.MatchesBalancerName(name); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
}

func TestTags_PartOwner(t *testing.T) {
	legacy := owner.LegacyBalancerName(web)
	for name, want := range map[string]string{
		owner.PartName("listener", 1, "kube_service_blue_shop_web"): "kube_service_blue_shop_web",
		"pool_" + legacy + "_0": legacy, "mine": "", "TCP_80_pool": "",
		owner.PartName("pool", 0, strings.Repeat("x", owner.MaxName)): "", // it was cut
	} {
		if got := owner.BalancerOfPartName(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	if !owner.IsLegacyPoolName("TERMINATED_HTTPS_443_pool") || owner.IsLegacyPoolName("pool_0_kube_service_blue_shop_web") {
		t.Error("pools of old are not told from those of today")
	}
}

func TestNames_ServiceAndCluster(t *testing.T) {
	s := owner.Service{Namespace: "shop", Name: "web"}
	name := owner.Cluster{Name: "blue_green"}.BalancerName(s)
	if got := owner.ClusterOfBalancerName(name); got != "blue_green" || !s.MatchesBalancerName(name) {
		t.Errorf("%s: got cluster %q", name, got)
	}
	for _, other := range []string{"edge", "kube_service_blue_shop_api", owner.Cluster{Name: strings.Repeat("x", owner.MaxName)}.BalancerName(s)} {
		if s.MatchesBalancerName(other) {
			t.Errorf("%s counts as a name of %s", other, s)
		}
	}
	if got := owner.ClusterOfBalancerName(owner.Cluster{Name: strings.Repeat("x", owner.MaxName)}.BalancerName(s)); got != "" {
		t.Errorf("got cluster %q of a name that was cut", got)
	}
}
