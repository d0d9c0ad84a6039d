package spec

import (
	"cmp"
	"encoding/hex"
	"slices"

	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/request"
	"underlay/pkg/loadbalancer/tree"
)

// Replace is the annotation that requests a replacement of the load balancer.
var Replace = setting.Prefix + setting.Replace

// HasOpenRequest reports whether the user's request to replace load balancer b has yet to be carried out.
func (intent *Intent) HasOpenRequest(b *tree.Balancer) bool {
	digest := request.Digest(intent.request.Annotations.Text(setting.Replace, "").Value)
	return digest != "" && !slices.Contains(intent.FulfilledRequests(b), digest)
}

// FulfilledRequests returns the digests of the Replace annotation values that have been acted on, oldest first.
func (intent *Intent) FulfilledRequests(b *tree.Balancer) []string {
	origin, last := b.Origin(), &intent.lastApplied
	all := slices.Concat(last.EarlierRequests.Value().Items(), origin.EarlierRequests.Items(), []string{last.FulfilledRequest.Value(), origin.Request})
	seen := sets.New[string]()
	return slices.DeleteFunc(all, func(digest string) bool {
		decoded, err := hex.DecodeString(digest)
		repeated := seen.Has(digest)
		seen.Insert(digest)
		return repeated || err != nil || len(decoded) != request.DigestBytes
	})
}

// FulfilledRequest returns the digest of the last Replace annotation value that was acted on, or "". The digest is
// recorded on both load balancer b and the Service, because either record can be lost. The record on b takes
// precedence.
func (intent *Intent) FulfilledRequest(b *tree.Balancer) string {
	return cmp.Or(b.Origin().Request, intent.lastApplied.FulfilledRequest.Value())
}

// Like returns a copy of the intent that creates a load balancer with the provider, flavor and availability zone of b.
func (intent Intent) Like(b *tree.Balancer) Intent {
	intent.request.Creation.Provider.Value = b.Provider
	intent.request.Creation.Flavor.Value = b.FlavorID
	intent.request.Creation.Zone.Value = b.AvailabilityZone
	return intent
}
