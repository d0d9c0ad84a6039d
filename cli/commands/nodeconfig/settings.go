package nodeconfig

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode"
)

// The MTUs that every host must take (RFC 791, RFC 8200), Ethernet's, and the largest of a veth.
const (
	minMTUIPv4  = 576
	minMTUIPv6  = 1280
	ethernetMTU = 1500
	maxMTU      = 65535
)

// ErrNoPods means that the settings have no cluster CIDR.
var ErrNoPods = errors.New("specify the pods' range, as kube-controller-manager has it: --cluster-cidr 10.244.0.0/16")

var kubeadmServices = Range{"kubeadm's default Service CIDR", netip.MustParsePrefix("10.96.0.0/12")}

// Range is a CIDR, with the name that messages give it.
type Range struct {
	Name string
	CIDR netip.Prefix
}

// String returns the name and the CIDR.
func (r Range) String() string { return r.Name + " " + r.CIDR.String() }

func (r Range) isIPv6() bool { return r.CIDR.Addr().Is6() }

func (r Range) sameFamily(other Range) bool { return r.isIPv6() == other.isIPv6() }

// ParseRanges reads the values of a flag, and names the ranges after the flag. A repeated value counts once.
func ParseRanges(flag string, values []string) ([]Range, error) {
	var ranges []Range
	for _, value := range values {
		cidr, err := netip.ParsePrefix(strings.TrimSpace(value))
		if err != nil || cidr.Addr().Is4In6() {
			return nil, fmt.Errorf("%s: %q is not a CIDR such as 10.244.0.0/16", flag, value)
		}
		parsed := Range{flag, cidr.Masked()}
		if !slices.Contains(ranges, parsed) {
			ranges = append(ranges, parsed)
		}
	}
	return ranges, nil
}

// Network is where the nodes are.
type Network struct {
	Subnets []Range
	// Neighbors are other ranges on the nodes' routers. Pods must not overlap them.
	Neighbors []Range
	// MTUs are those of the subnets' networks, as far as they are known.
	MTUs []int
	// IDs are those of the networks, if a cloud was read.
	IDs []string
}

// Settings are all that a node's files depend on.
type Settings struct {
	// Pods are the cluster CIDRs, the primary family first. Services are only checked for overlaps.
	Pods, Services []Range
	Network        Network
	// MTU is the upper limit of the pods' MTU, or 0.
	MTU int
	// OnLink is nil for routes on the router.
	OnLink *OnLink
	// Image, unless it is "", adds the controller manager of ClusterName as a static pod.
	Image, ClusterName string
	// CloudConf, unless it is "", is put where the static pod reads it.
	CloudConf string
}

// networkMTU returns the MTU that all networks of the nodes carry, or 0.
func (s Settings) networkMTU() int {
	if len(s.Network.MTUs) == 0 {
		return 0
	}
	return slices.Min(s.Network.MTUs)
}

func (s Settings) podMTU() int { return cmp.Or(s.MTU, s.networkMTU(), ethernetMTU) }

// limitsMTU reports whether a node's interface may have a larger MTU than its pods may use.
func (s Settings) limitsMTU() bool {
	networksDiffer := slices.ContainsFunc(s.Network.MTUs, func(mtu int) bool { return mtu != s.networkMTU() })
	return s.MTU != 0 || networksDiffer
}

func (s Settings) hasIPv6Pods() bool { return slices.ContainsFunc(s.Pods, Range.isIPv6) }

// check returns all problems at once.
func (s Settings) check() error {
	return errors.Join(s.checkFamilies(), s.checkOverlaps(), s.checkMTU(), s.checkImage(), s.checkOnLink())
}

func (s Settings) checkFamilies() error {
	if len(s.Pods) == 0 {
		return ErrNoPods
	}
	var problems []error
	for i, pods := range s.Pods {
		first := slices.IndexFunc(s.Pods, pods.sameFamily)
		switch {
		case first < i:
			problems = append(problems, fmt.Errorf("%s and %s: a cluster has one CIDR for each address family", s.Pods[first], pods))
		case !slices.ContainsFunc(s.Network.Subnets, pods.sameFamily):
			problems = append(problems, fmt.Errorf("%s: the nodes have no subnet of this address family; add one with --subnet", pods))
		}
	}
	return errors.Join(problems...)
}

func (s Settings) checkOverlaps() error {
	own := slices.Concat(s.Pods, s.Services, s.Network.Subnets)
	var problems []error
	for i, one := range own {
		problems = append(problems, overlaps(one, own[i+1:])...)
	}
	for _, pods := range s.Pods {
		problems = append(problems, overlaps(pods, s.Network.Neighbors)...)
	}
	return errors.Join(problems...)
}

func overlaps(one Range, others []Range) []error {
	var problems []error
	for _, other := range others {
		if one.CIDR.Overlaps(other.CIDR) {
			problems = append(problems, fmt.Errorf("%s overlaps %s", one, other))
		}
	}
	return problems
}

func (s Settings) checkMTU() error {
	least := minMTUIPv4
	if s.hasIPv6Pods() {
		least = minMTUIPv6
	}
	mtu := s.podMTU()
	switch {
	case mtu < least || mtu > maxMTU:
		return fmt.Errorf("the MTU is %d, but must be from %d to %d", mtu, least, maxMTU)
	case s.networkMTU() != 0 && mtu > s.networkMTU():
		return fmt.Errorf("--mtu %d is more than the %d of the nodes' network", mtu, s.networkMTU())
	}
	return nil
}

func (s Settings) checkImage() error {
	if strings.ContainsFunc(s.Image, unicode.IsSpace) {
		return fmt.Errorf("--static-pod: %q is not the name of an image", s.Image)
	}
	return nil
}

// Warnings name what is valid, but may not be meant.
func (s Settings) Warnings() []string {
	warnings := s.onLinkWarnings()
	for _, subnet := range s.Network.Subnets {
		if !slices.ContainsFunc(s.Pods, subnet.sameFamily) {
			warnings = append(warnings, fmt.Sprintf("pods get no address in the family of %s; for dual stack, add a second --cluster-cidr", subnet))
		}
	}
	if len(s.Services) == 0 {
		for _, overlap := range overlaps(kubeadmServices, slices.Concat(s.Pods, s.Network.Subnets)) {
			warnings = append(warnings, overlap.Error()+"; pass your cluster's with --service-cidr")
		}
	}
	if s.CloudConf != "" {
		warnings = append(warnings, "the output has credentials, and every pod that reaches the metadata service can read user data")
	}
	return warnings
}
