package nodeconfig

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// OnLinkPath is the script that adds the on-link routes. It needs no other file.
const OnLinkPath = "/etc/underlay/pods-on-link.sh"

// The default sizes of a node's pod CIDRs in kube-controller-manager.
const (
	DefaultMaskIPv4 = 24
	DefaultMaskIPv6 = 64
)

const (
	// maxNodeBits allows 8192 routes, which is more than the 5000 nodes that Kubernetes supports.
	maxNodeBits = 13
	// minHostBits leaves a pod CIDR room for a gateway and a pod.
	minHostBits = 2
)

// OnLink has every node route to all possible pod CIDRs, so that the router needs no route.
type OnLink struct {
	// MaskIPv4 and MaskIPv6 are the prefix lengths of a node's pod CIDRs, or 0 for the default.
	MaskIPv4, MaskIPv6 int
}

// linkRoutes are the on-link routes of an address family.
type linkRoutes struct {
	Pods          Range
	Subnets       []string
	Version, Size int
}

// linkRoutes returns nil unless the settings ask for on-link routes.
func (s Settings) linkRoutes() []linkRoutes {
	if s.OnLink == nil {
		return nil
	}
	var all []linkRoutes
	for _, pods := range s.Pods {
		one := linkRoutes{
			Pods: pods, Subnets: cidrs(filter(s.Network.Subnets, pods.sameFamily)),
			Version: 4, Size: cmp.Or(s.OnLink.MaskIPv4, DefaultMaskIPv4),
		}
		if pods.isIPv6() {
			one.Version = 6
			one.Size = cmp.Or(s.OnLink.MaskIPv6, DefaultMaskIPv6)
		}
		all = append(all, one)
	}
	return all
}

// Count returns how many pod CIDRs the cluster CIDR has.
func (r linkRoutes) Count() int { return 1 << (r.Size - r.Pods.CIDR.Bits()) }

// Numbers returns the parts of the cluster CIDR's address in decimal, since awk reads no hexadecimal.
func (r linkRoutes) Numbers() string {
	address := r.Pods.CIDR.Addr()
	if address.Is4() {
		return strings.ReplaceAll(address.String(), ".", " ")
	}
	var parts []string
	for rest := address.AsSlice(); len(rest) > 0; rest = rest[2:] {
		parts = append(parts, strconv.Itoa(int(binary.BigEndian.Uint16(rest))))
	}
	return strings.Join(parts, " ")
}

func (r linkRoutes) check() error {
	shortest := r.Pods.CIDR.Bits()
	longest := r.Pods.CIDR.Addr().BitLen() - minHostBits
	switch {
	case r.Size < shortest || r.Size > longest:
		return fmt.Errorf("--node-cidr-mask-size-ipv%d is %d, but must be from %d to %d for %s", r.Version, r.Size, shortest, longest, r.Pods)
	case r.Size-shortest > maxNodeBits:
		return fmt.Errorf("%s has more than %d pod CIDRs of /%d, and --on-link needs a route for each: give the cluster a /%d or a smaller range",
			r.Pods, 1<<maxNodeBits, r.Size, r.Size-maxNodeBits)
	}
	return nil
}

func (s Settings) checkOnLink() error {
	var problems []error
	if s.OnLink != nil && len(s.Network.IDs) > 1 {
		problems = append(problems, fmt.Errorf("--on-link needs all nodes on one network, but the subnets are on %s: use routes on the router",
			strings.Join(s.Network.IDs, " and ")))
	}
	for _, routes := range s.linkRoutes() {
		problems = append(problems, routes.check())
	}
	return errors.Join(problems...)
}

func (s Settings) onLinkWarnings() []string {
	var warnings []string
	for _, routes := range s.linkRoutes() {
		if len(routes.Subnets) > 1 {
			warnings = append(warnings, "--on-link works only if "+strings.Join(routes.Subnets, " and ")+" are on one network, and on one segment of it")
		}
	}
	return warnings
}
