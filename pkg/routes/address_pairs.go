package routes

import (
	"net/netip"
	"slices"

	"underlay/internal/neutron"
)

// CoveredBy reports whether one of the pairs, with the port's own MAC address,
// allows every address of the prefix.
func CoveredBy(pairs []AddressPair, prefix netip.Prefix) bool {
	return neutron.PairsCover(pairs, prefix)
}

// narrowestPair returns the longest prefix among the pairs that cover the prefix.
func narrowestPair(pairs []AddressPair, prefix netip.Prefix) (narrowest netip.Prefix, found bool) {
	for i := range pairs {
		if allowed, _ := pairs[i].Prefix(); CoveredBy(pairs[i:i+1], prefix) && allowed.Bits() > narrowest.Bits() {
			narrowest = allowed
		}
	}
	return narrowest, narrowest.IsValid()
}

// hasPair reports whether the pairs have exactly the prefix, with the port's own MAC address.
func hasPair(pairs []AddressPair, prefix netip.Prefix) bool {
	return slices.ContainsFunc(pairs, func(p AddressPair) bool { return isPairFor(p, prefix) })
}

// mergePairs returns the pairs with the prefixes in ensure added, unless they are already allowed, and those in remove
// dropped. A prefix that is in both is kept. All other pairs stay unchanged and in order, because a write replaces the
// whole list and its entries may belong to other clients.
func mergePairs(pairs []AddressPair, ensure, remove []netip.Prefix) []AddressPair {
	merged := make([]AddressPair, 0, len(pairs)+len(ensure))
	for _, p := range pairs {
		drop := slices.ContainsFunc(remove, func(prefix netip.Prefix) bool {
			return isPairFor(p, prefix) && !slices.Contains(ensure, prefix)
		})
		if !drop {
			merged = append(merged, p)
		}
	}
	for _, prefix := range ensure {
		if !CoveredBy(merged, prefix) {
			merged = append(merged, AddressPair{IPAddress: prefix.String()})
		}
	}
	return merged
}

// isPairFor reports whether the pair has exactly the prefix, with the port's own MAC address.
func isPairFor(p AddressPair, prefix netip.Prefix) bool {
	own, ok := p.Prefix()
	return ok && p.MACAddress == "" && own == prefix
}
