package explain_test

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/explain"
)

// checkText fails if a text of the chain has a control character or is long.
func checkText(t *testing.T, chain *explain.Chain) {
	t.Helper()
	for _, hop := range chain.Hops {
		for _, s := range append([]string{hop.Evidence, hop.Cause}, hop.Fix...) {
			if len(s) > 2000 || strings.ContainsAny(s, "\n\x1b\u202e") {
				t.Errorf("the hop %s has %d bytes: %.300q", hop.Hop, len(s), s)
			}
		}
	}
}

func TestService_HostnameIsNoDNSName(t *testing.T) {
	for name, hostname := range map[string]string{
		"a template that was not expanded": "$(echo shop).example.org",
		"a semicolon in place of a comma":  "shop.example.org; www.example.org",
		"a block of YAML":                  "shop.example.org\nwww.example.org",
		"a color from a script's output":   "\x1b[32mshop.example.org\x1b[0m",
		"an option":                        "--help",
		"200 kB":                           strings.Repeat("h", 200_000),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				w.service(func(s *v1.Service) {
					s.Annotations = map[string]string{"external-dns.alpha.kubernetes.io/hostname": hostname}
				})
				chain, err := w.reader().Service(t.Context(), "shop", "web")
				if err != nil {
					t.Fatal(err)
				}
				checkText(t, chain)
				if at := chain.BrokenHop(); at == nil || !strings.Contains(at.Evidence, "is not a DNS name") || !slices.Equal(at.Fix, []string{"kubectl -n shop edit service web"}) {
					t.Errorf("got %.1000s", show(chain))
				}
			})
		})
	}
}

func TestNode_ProviderIDIsQuoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		var name string
		w.changeNode(func(n *v1.Node) {
			name, n.Spec.ProviderID = n.Name, "openstack:///$(echo x)\x1b\u202e"
			n.Status.Conditions = []v1.NodeCondition{{Type: v1.NodeReady, Status: v1.ConditionFalse, Message: "a\x1b[0m\n" + strings.Repeat("b ", 9000)}}
		})
		chain, err := w.reader().Node(t.Context(), name)
		if err != nil {
			t.Fatal(err)
		}
		checkText(t, chain)
		for _, hop := range chain.Hops {
			for _, line := range hop.Fix {
				if strings.Contains(line, " $(") {
					t.Errorf("the fix has the line %q", line)
				}
			}
		}
	})
}
