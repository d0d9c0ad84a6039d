package spec

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
)

// Secrets returns the sorted names of all TLS Secrets that the Service's ports use.
func (intent Intent) Secrets() []string {
	var all []string
	for i := range intent.request.Ports {
		all = append(all, intent.request.Ports[i].Secrets...)
	}
	return lists.Unique(all)
}

// HasCertificates reports whether the Service refers to TLS Secrets, or did so at its last reconcile. If so, Barbican
// might hold certificates for it.
func HasCertificates(in Input) bool {
	had := func(settings string) bool { return stored.Parse(settings).HasTLSSecrets() }
	return len(tlsSecretNamesIn(in.Service.Annotations)) > 0 || had(in.Service.Annotations[setting.LoadBalancerSettings]) || had(in.Settings)
}

// NamesSecret reports whether a tls-secrets annotation of the Service refers to the given Secret in its namespace.
func NamesSecret(service *v1.Service, secret string) bool {
	return slices.Contains(tlsSecretNamesIn(service.Annotations), secret)
}

// tlsSecretNamesIn returns the Secret names in all tls-secrets annotations, including per-port annotations.
func tlsSecretNamesIn(annotations map[string]string) (names []string) {
	for key, text := range annotations {
		if setting.NameOf(key) == setting.TLSSecrets {
			names = append(names, setting.SplitCommas(text)...)
		}
	}
	return names
}
