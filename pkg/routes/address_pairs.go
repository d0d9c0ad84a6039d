package routes

import (
	"net/netip"
	"slices"

	"underlay/internal/neutron"
)

// CoveredBy reports whether one of the allowed address pairs allows every address of the prefix. Only pairs with the
// port's own MAC address count.
func CoveredBy(pairs []neutron.AddressPair, prefix netip.Prefix) bool {
	return neutron.PairsCover(pairs, prefix)
}

// narrowestPair returns the prefix of the most specific address pair that covers the given prefix. found is false if no
// pair covers it.
func narrowestPair(pairs []neutron.AddressPair, prefix netip.Prefix) (narrowest netip.Prefix, found bool) {
	for i := range pairs {
		if allowed, _ := pairs[i].Prefix(); CoveredBy(pairs[i:i+1], prefix) && allowed.Bits() > narrowest.Bits() {
			narrowest = allowed
		}
	}
	return narrowest, narrowest.IsValid()
}

// hasPair reports whether one of the address pairs is for exactly this prefix and uses the port's own MAC address.
func hasPair(pairs []neutron.AddressPair, prefix netip.Prefix) bool {
	return slices.ContainsFunc(pairs, func(p neutron.AddressPair) bool { return isPairFor(p, prefix) })
}

// mergePairs returns a port's new list of address pairs. It adds each prefix in ensure that is not allowed yet, and
// drops each prefix in remove. A prefix that is in both ensure and remove is kept. All other pairs stay unchanged and
// in order, because a write replaces the whole list and its entries may belong to other clients.
func mergePairs(pairs []neutron.AddressPair, ensure, remove []netip.Prefix) []neutron.AddressPair {
	merged := make([]neutron.AddressPair, 0, len(pairs)+len(ensure))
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
			merged = append(merged, neutron.AddressPair{IPAddress: prefix.String()})
		}
	}
	return merged
}

// isPairFor reports whether the address pair is for exactly this prefix and uses the port's own MAC address.
func isPairFor(p neutron.AddressPair, prefix netip.Prefix) bool {
	own, ok := p.Prefix()
	return ok && p.MACAddress == "" && own == prefix
}
