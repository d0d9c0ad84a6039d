package port

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/tree"
)

// certificateSettings holds the sources of a port's certificates. The Barbican references are used only if there are no
// Secrets.
type certificateSettings struct {
	ref          setting.Value[string]
	sni, secrets setting.Value[[]string]
}

// readCertificateSettings reads and validates the certificate annotations. Per-port annotations override Service-wide
// ones.
func readCertificateSettings(s annotation.Scope, conf *config.LoadBalancer) certificateSettings {
	all := certificateSettings{ref: s.Text(setting.TLSContainer, conf.DefaultTLSContainerRef), sni: s.List(setting.SNIContainers), secrets: s.List(setting.TLSSecrets)}
	if len(all.secrets.Value) == 0 {
		return all
	}
	names := strings.Join(all.secrets.Value, ",")
	for _, other := range []setting.Value[string]{all.ref, joined(all.sni)} {
		switch {
		case other.Value == "" || other.Key == "":
		case other.PerPort && !all.secrets.PerPort:
			all.secrets = setting.Value[[]string]{}
			return all
		case other.PerPort == all.secrets.PerPort:
			s.Reject(all.secrets.Key, names, "cannot be used together with "+other.Key, "remove one of them")
		}
	}
	for _, name := range all.secrets.Value {
		if len(validation.IsDNS1123Subdomain(name)) > 0 {
			s.Reject(all.secrets.Key, name, "is not the name of a Secret", "use names of Secrets in the Service's namespace, separated by commas")
		}
	}
	if conf.ContainerStore != "barbican" {
		s.Reject(all.secrets.Key, names, "needs certificates in Barbican, but container-store in cloud.conf is "+conf.ContainerStore,
			"set container-store=barbican, or use default-tls-container-ref")
	}
	return all
}

func joined(list setting.Value[[]string]) setting.Value[string] {
	return setting.Value[string]{Value: strings.Join(list.Value, ","), Key: list.Key, PerPort: list.PerPort}
}

// secretsOrDefaultRef returns the Secret names, joined by commas, or the reference of the default certificate if there
// are no Secrets. An empty value means that neither is set.
func (c certificateSettings) secretsOrDefaultRef() setting.Value[string] {
	if len(c.secrets.Value) == 0 {
		return c.ref
	}
	return joined(c.secrets)
}

// readTLSSettings reads the certificates and the HSTS settings. It rejects per-port TLS annotations if the port does not
// terminate TLS.
func (p *Port) readTLSSettings(s annotation.Scope, conf *config.LoadBalancer) {
	from := readCertificateSettings(s, conf)
	cert := from.secretsOrDefaultRef()
	if p.ListenerProtocol != tree.TerminatedHTTPS {
		const message = "needs a port that is terminated-https"
		if cert.PerPort && cert.Value != "" && p.ListenerProtocol.Transport() == tree.TCP {
			s.Reject(cert.Key, cert.Value, message, adviceSetProtocol)
		}
		for _, name := range tlsOnlyAnnotations {
			if f := s.Text(name, ""); f.PerPort {
				s.RejectConflictingValue(f.Key, f.Value, message, adviceSetProtocol)
			}
		}
		return
	}
	if p.Secrets = from.secrets.Value; len(p.Secrets) > 0 {
		p.RequestedBy[setting.TLSContainer] = cert.Key
	} else {
		p.readCertificateRefs(s, conf, from)
	}
	p.readHSTS(s)
}

// tlsOnlyAnnotations have an effect only on listeners that terminate TLS. The default certificate is not among them,
// because it turns that on.
var tlsOnlyAnnotations = setting.Names(func(row *setting.Row) bool {
	return row.On == setting.TLSListeners && row.PerPort && row.Name != setting.TLSContainer
})

// readCertificateRefs validates and sets the port's default and SNI certificate references. At least one is required.
func (p *Port) readCertificateRefs(s annotation.Scope, conf *config.LoadBalancer, from certificateSettings) {
	var refs []string
	add := func(key, ref string) {
		if refs = append(refs, ref); !IsValidCertificateRef(ref, conf.ContainerStore) {
			s.Reject(key, ref, "is not the reference of a Barbican container or secret", "use the form https://barbican.example.com/v1/containers/UUID, or with /secrets/")
		}
	}
	configKey := "[LoadBalancer] " + setting.TLSContainer
	if from.ref.Value != "" {
		add(cmp.Or(from.ref.Key, configKey), from.ref.Value)
	}
	for _, ref := range from.sni.Value {
		add(from.sni.Key, ref)
	}
	SetCertificates(p.Values, refs)
	p.RequestedBy[setting.TLSContainer] = cmp.Or(from.ref.Key, from.sni.Key, configKey)
	if len(refs) == 0 {
		s.Reject(cmp.Or(s.Enum(setting.Protocol, "").Key, "appProtocol"), "terminated-https", "needs a certificate", "specify it with tls-secrets or default-tls-container-ref")
	}
}

// SetCertificates uses the first reference as the default certificate, and the others for SNI. Octavia accepts a
// listener with only SNI certificates, but the amphora does not enable TLS for it.
// Source: octavia/common/jinja/haproxy/combined_listeners/jinja_cfg.py, _transform_listener.
func SetCertificates(values setting.Values, refs []string) {
	if len(refs) > 0 {
		values[setting.TLSContainer], refs = refs[0], refs[1:]
	}
	values[setting.SNIContainers] = strings.Join(refs, ",")
}

func (p *Port) readHSTS(s annotation.Scope) {
	age := s.Int(setting.HSTSMaxAge, 0)
	p.Values[setting.HSTSMaxAge] = strconv.Itoa(age.Value)
	if age.Value > 0 {
		p.RequestedBy[setting.HSTSMaxAge] = age.Key
	}
	for _, name := range []string{setting.HSTSSubdomains, setting.HSTSPreload} {
		on := s.Bool(name, false)
		if p.Values[name] = strconv.FormatBool(on.Value); on.Value && age.Value == 0 {
			s.Reject(on.Key, "true", "needs hsts-max-age", "set hsts-max-age too, such as 31536000")
		}
	}
}

// IsValidCertificateRef reports whether a certificate reference is well-formed. A Barbican reference must end in
// "containers/UUID" or "secrets/UUID". For other stores, only the length is checked.
func IsValidCertificateRef(ref string, store string) bool {
	rest, id := path.Split(ref)
	_, kind := path.Split(strings.TrimSuffix(rest, "/"))
	_, isID := config.ParseUUID(id)
	return len(ref) <= setting.MaxTextLength && (store != "barbican" || isID && (kind == "containers" || kind == "secrets"))
}

// AnyTerminatesTLS reports whether one of the ports terminates TLS.
func AnyTerminatesTLS(ports []Port) bool {
	return slices.ContainsFunc(ports, func(p Port) bool { return p.ListenerProtocol == tree.TerminatedHTTPS })
}

// rejectUnusedTLSSettings rejects the Service-wide TLS annotations of a Service without a port that terminates TLS. The
// user evidently expects encryption, which the load balancer would not provide.
func rejectUnusedTLSSettings(r *annotation.Reader) {
	for _, name := range tlsOnlyAnnotations {
		if f := r.Scope().Text(name, ""); f.Value != "" {
			r.RejectConflictingValue(f.Key, f.Value, "has no effect: no port of the Service is terminated-https", "specify a certificate with tls-secrets or default-tls-container-ref, or remove it")
		}
	}
}
