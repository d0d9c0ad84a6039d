package verify

import (
	"cmp"
	"net"
	"net/netip"
	"net/url"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/cli/migration"
)

// Keystone describes the Keystone endpoint that the probes connect to. It is a good test of egress, because it is the
// only outside address that every cluster on OpenStack is configured with.
type Keystone struct {
	// Address is Keystone's HOST:PORT. If it is empty, the check is skipped, and Unchecked says why.
	Address, Unchecked string
	// Needed is true if the CSI controller reaches Keystone in the same way as any other pod. If the probes cannot reach
	// Keystone, the CSI controller then cannot either.
	Needed bool
}

// KeystoneOf returns the Keystone endpoint for authURL, which is "" if the URL is unknown. manager and driver are the
// running controller manager and CSI driver, and either may be nil. If driver is given, it must authenticate at
// authURL.
func KeystoneOf(authURL string, manager, driver *migration.Running) *Keystone {
	parsed, err := url.Parse(authURL)
	switch {
	case err != nil || parsed.Hostname() == "":
		return &Keystone{Unchecked: "its address is not known"}
	case isLoopback(parsed.Hostname()):
		return &Keystone{Unchecked: "it has a loopback address"}
	case usesProxy(cmp.Or(driver, manager)):
		return &Keystone{Unchecked: "the cluster has a proxy for it"}
	}
	defaultPort := map[string]string{"http": "80", "https": "443"}[parsed.Scheme]
	return &Keystone{
		Address: net.JoinHostPort(parsed.Hostname(), cmp.Or(parsed.Port(), defaultPort)),
		Needed:  driver != nil && usesPodNetworkDefaults(&driver.Pod),
	}
}

func isLoopback(host string) bool {
	address, _ := netip.ParseAddr(host) // the zero value if host is a name
	return host == "localhost" || address.IsLoopback()
}

func usesProxy(w *migration.Running) bool {
	isSet := func(name string) bool { return w.Variable(name) != "" }
	return w != nil && slices.ContainsFunc([]string{"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"}, isSet)
}

// usesPodNetworkDefaults reports whether a pod resolves names and sends packets in the same way as the probes.
func usesPodNetworkDefaults(pod *v1.PodSpec) bool {
	asksClusterDNS := cmp.Or(pod.DNSPolicy, v1.DNSClusterFirst) == v1.DNSClusterFirst && pod.DNSConfig == nil
	return asksClusterDNS && len(pod.HostAliases) == 0 && !pod.HostNetwork
}
