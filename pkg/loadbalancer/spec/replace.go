package spec

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"underlay/pkg/loadbalancer/tree"
)

// Replace is the annotation that requests a replacement of the load balancer.
var Replace = Prefix + replace

// Request returns the digest of the annotation Replace; "" without one.
func (in Input) Request() string {
	value := strings.TrimSpace(in.Service.Annotations[Replace])
	if value == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(value))
	return hex.EncodeToString(sum[:8])
}

// FulfilledRequest returns the digest of the last request that a load balancer of the Service has fulfilled, or "". The
// load balancer and the Service both record it, because either can lose its record.
func (intent *Intent) FulfilledRequest(b *tree.Balancer) string {
	return cmp.Or(b.Origin().Request, intent.lastApplied.FulfilledRequest.Value())
}

// Like returns the intent whose next load balancer gets the provider, flavor and availability zone of b.
func (intent Intent) Like(b *tree.Balancer) Intent {
	intent.creation.provider.value = b.Provider
	intent.creation.flavor.value = b.FlavorID
	intent.creation.zone.value = b.AvailabilityZone
	return intent
}
