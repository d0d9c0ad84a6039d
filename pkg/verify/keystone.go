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

// Keystone is the one address outside that every cluster on OpenStack knows.
type Keystone struct {
	// Address is a HOST:PORT. If it is "", Unchecked says why.
	Address, Unchecked string
	// Needed: the CSI controller takes the same way to the address as any pod.
	Needed bool
}

// KeystoneOf returns the Keystone of an auth-url, which is "" if it is unknown. The workloads may be nil; driver has to
// be one that logs in at this URL.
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
		Needed:  driver != nil && isOrdinary(&driver.Pod),
	}
}

func isLoopback(host string) bool {
	address, _ := netip.ParseAddr(host) // invalid for a name
	return host == "localhost" || address.IsLoopback()
}

func usesProxy(w *migration.Running) bool {
	isSet := func(name string) bool { return w.Variable(name) != "" }
	return w != nil && slices.ContainsFunc([]string{"HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"}, isSet)
}

// isOrdinary reports whether a pod resolves names and sends packets as the probes do.
func isOrdinary(pod *v1.PodSpec) bool {
	asksClusterDNS := cmp.Or(pod.DNSPolicy, v1.DNSClusterFirst) == v1.DNSClusterFirst && pod.DNSConfig == nil
	return asksClusterDNS && len(pod.HostAliases) == 0 && !pod.HostNetwork
}
