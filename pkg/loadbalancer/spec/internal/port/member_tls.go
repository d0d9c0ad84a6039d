package port

import (
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
)

// MemberCertificates are the annotations that have an effect only on a pool with TLS.
var MemberCertificates = []string{setting.PoolCA, setting.PoolCertificate}

// checkMemberTLS validates the annotations for TLS to the members. readRows must have run.
func (p *Port) checkMemberTLS(s annotation.Scope, conf *config.LoadBalancer) {
	for _, name := range MemberCertificates {
		if key := p.RequestedBy[name]; key != "" && !IsValidCertificateRef(p.Values[name], conf.ContainerStore) {
			s.Reject(key, p.Values[name], "is not the reference of a Barbican secret", "use the form https://barbican.example.com/v1/secrets/UUID")
		}
	}
	if IsTCP(p.Spec) {
		return
	}
	for _, name := range append([]string{setting.PoolTLS}, MemberCertificates...) {
		if f := s.Text(name, ""); f.PerPort && f.Value != setting.RowByName[name].Usual[0] {
			s.RejectConflictingValue(f.Key, f.Value, "is only for TCP ports", "remove it, or set it for another port")
		}
	}
}

// rejectUnusedMemberTLS rejects pool-enable-tls on a Service without a TCP port.
func rejectUnusedMemberTLS(r *annotation.Reader) {
	if on := r.Scope().Bool(setting.PoolTLS, false); on.Value {
		r.RejectConflictingValue(on.Key, "true", "has no effect: the Service has no TCP port", "remove it")
	}
}

// EncryptsToMembers reports whether the port's values turn on TLS in its pool.
func (p *Port) EncryptsToMembers() bool {
	onHTTPPool := p.Values[setting.TLSToMembers] == "true" && setting.HTTPPools.Include(p.ListenerProtocol, p.PoolProtocol)
	return onHTTPPool || p.Values[setting.PoolTLS] == "true"
}

// RequestsCA reports whether an annotation, even an invalid one, gives the port's pool a CA that verifies the members.
func (p *Port) RequestsCA() bool {
	annotated := p.RequestedBy[setting.PoolCA] != "" || p.Annotations.IsInvalid(setting.PoolCA)
	return annotated && p.EncryptsToMembers() && p.Values[setting.PoolCA] != ""
}
