package verify

import (
	"cmp"
	"net"
	"net/netip"
	"net/url"
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/pkg/migration"
)

// Keystone is the target of the Keystone check. Its address is the only one outside the cluster that every cluster on
// OpenStack is configured with.
type Keystone struct {
	// Address is Keystone's HOST:PORT. If it is empty, the check is skipped, and Unchecked says why.
	Address, Unchecked string
	// Needed is true if the CSI controller reaches Keystone in the same way as any other pod, so that it fails if the
	// probes do.
	Needed bool
}

// KeystoneOf returns the Keystone for an auth-url, which is "" if it is unknown. manager and driver may be nil. If driver
// is given, it must authenticate at this URL.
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
