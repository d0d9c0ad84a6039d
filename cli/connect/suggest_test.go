package connect_test

import (
	"net/netip"
	"slices"
	"testing"

	"underlay/cli/connect"
	"underlay/internal/text"
)

func TestSuggest_CarriesFlags(t *testing.T) {
	target := connect.Options{
		Context: "my blue", OSCloud: "north", ClusterName: "blue", Namespace: "shop",
		ClusterCIDRs: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16"), netip.MustParsePrefix("fd44::/56")},
	}
	const context = " --context 'my blue'"
	for line, want := range map[text.Command]text.Command{
		"underlay explain node a":               "underlay explain node a" + context + " --os-cloud north --cluster-name blue --cluster-cidr 10.244.0.0/16,fd44::/56",
		"underlay cleanup --orphans":            "underlay cleanup --orphans" + context + " --os-cloud north --cluster-name blue",
		"underlay cleanup --cluster-id a":       "underlay cleanup --cluster-id a" + context,
		"underlay migrate --context=old --back": "underlay migrate --context=old --back --os-cloud north",
		"underlay config check cloud.conf":      "underlay config check cloud.conf",
		"helm upgrade ccm chart":                "helm --kube-context 'my blue' upgrade ccm chart",
		"openstack router list > routers":       "openstack --os-cloud north router list > routers",
		"kubectl get a && kubectl get b | head": "kubectl" + context + " get a && kubectl" + context + " get b | head",
		"sleep 1; kubectl get a # kubectl":      "sleep 1; kubectl" + context + " get a # kubectl",
		"kubectl --kubeconfig node auth whoami": "kubectl --kubeconfig node auth whoami",
		`echo "a && kubectl"  'b | kubectl'`:    `echo "a && kubectl"  'b | kubectl'`,
		"# it's done by: a && kubectl get":      "# it's done by: a && kubectl get",
		"":                                      "",
	} {
		if got := target.Suggest(line); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		if got := (connect.Options{}).Suggest(line); got != line {
			t.Errorf("without flags: got %s, want %s", got, line)
		}
	}
}

func TestSuggestAll_AsPlugin(t *testing.T) {
	target := connect.Options{Program: "kubectl underlay", Kubeconfig: "admin.conf"}
	fix := []string{"underlay verify", "kubectl get nodes"}
	want := []string{"kubectl underlay verify --kubeconfig admin.conf", "kubectl --kubeconfig admin.conf get nodes"}
	for range 2 {
		target.SuggestAll(fix)
		if !slices.Equal(fix, want) {
			t.Errorf("got %q, want %q", fix, want)
		}
	}
}
