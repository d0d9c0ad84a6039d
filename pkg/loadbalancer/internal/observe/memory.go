package observe

import (
	"time"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/pkg/loadbalancer/certificates"
	"underlay/pkg/loadbalancer/retry"
	"underlay/pkg/loadbalancer/spec"
)

// Memory is what the observations of one Service pass on to each other. It is not safe for concurrent use.
type Memory struct {
	retries      *retry.Memory
	certificates certificates.Set
	nodeSearch   nodeSearchTimer
	// refusedMembers has the addresses that Octavia has rejected as members, so that other nodes are preferred.
	refusedMembers sets.Set[string]
	// memberQuotaAt is when Octavia last refused members because of the project's quota, or zero.
	memberQuotaAt time.Time
	// prohibitedTLSAt is when Octavia last refused a cipher or a TLS version, or zero.
	prohibitedTLSAt time.Time
}

// NewMemory returns an empty Memory for a Service whose backoffs are in retries.
func (o *Observer) NewMemory(service *v1.Service, retries *retry.Memory) *Memory {
	return &Memory{retries: retries, certificates: certificates.Set{
		Barbican: o.options.Certificates, Secrets: o.options.Secrets, Census: o.options.Census, Service: spec.ServiceOf(service), Memory: retries,
		DefaultRef: o.options.Config.DefaultTLSContainerRef, ExternalStore: o.options.Config.ContainerStore == "external",
	}}
}

// scratchMemory returns a Memory for an observation that must leave no trace in the Service's own.
func (o *Observer) scratchMemory(service *v1.Service) *Memory {
	return o.NewMemory(service, &retry.Memory{})
}

// Certificates returns the Service's certificates in Barbican.
func (m *Memory) Certificates() *certificates.Set { return &m.certificates }

// RecordRefusedMembers makes later observations prefer nodes with other addresses.
func (m *Memory) RecordRefusedMembers(addresses []string) {
	m.refusedMembers = m.refusedMembers.Union(sets.New(addresses...))
}

// RecordMemberQuota makes the next observations omit the optional members, because the project's quota has refused some.
func (m *Memory) RecordMemberQuota() { m.memberQuotaAt = time.Now() }

// EverReachedMemberQuota reports whether RecordMemberQuota has been called.
func (m *Memory) EverReachedMemberQuota() bool { return !m.memberQuotaAt.IsZero() }

// memberQuotaReached reports whether the Service should do without its optional members for now.
func (m *Memory) memberQuotaReached() bool {
	return time.Since(m.memberQuotaAt) < 2*retry.Lacking.Limit // longer than any backoff of the members that it needs
}

// RecordProhibitedTLS makes the next observations omit the ciphers and TLS versions that were saved from Octavia. They may
// be former defaults of the cloud. It returns false if they are already omitted.
func (m *Memory) RecordProhibitedTLS() bool {
	isNew := !m.tlsProhibited()
	m.prohibitedTLSAt = time.Now()
	return isNew
}

func (m *Memory) tlsProhibited() bool { return time.Since(m.prohibitedTLSAt) < 2*retry.Lacking.Limit }
