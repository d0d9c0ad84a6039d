package preflight

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/config"
)

// section is [LoadBalancer] or a [LoadBalancerClass]. Both have the keys of a class.
type section struct {
	// class is "" for [LoadBalancer].
	class string
	// own are the keys that the section sets, and defaults those that apply where it sets none.
	own, defaults config.LoadBalancerClass
}

// sections returns [LoadBalancer] and then the classes by name; none if load balancers are off.
func sections(c *config.Config) []section {
	lb := &c.LoadBalancer
	if !lb.Enabled {
		return nil
	}
	defaults := config.LoadBalancerClass{
		FloatingNetworkID: lb.FloatingNetworkID, FloatingSubnetID: lb.FloatingSubnetID,
		FloatingSubnet: lb.FloatingSubnet, FloatingSubnetTags: lb.FloatingSubnetTags,
		NetworkID: lb.NetworkID, SubnetID: lb.SubnetID, MemberSubnetID: lb.MemberSubnetID,
		LBProvider: lb.LBProvider, FlavorID: lb.FlavorID, AvailabilityZone: lb.AvailabilityZone,
	}
	all := []section{{own: defaults}}
	for _, name := range slices.Sorted(maps.Keys(c.LoadBalancerClasses)) {
		all = append(all, section{class: name, own: *c.LoadBalancerClasses[name], defaults: defaults})
	}
	return all
}

// check names the check of a key: "subnet-id", or "gold: subnet-id" in a class.
func (s *section) check(key string) string {
	if s.class == "" {
		return key
	}
	return s.class + ": " + key
}

// correct is the first line of the fix for a wrong key.
func (s *section) correct(key text.Command) text.Command {
	if s.class == "" {
		return "# correct " + key + " in [LoadBalancer], or remove the line"
	}
	return "# correct " + key + text.Commandf(" in the [LoadBalancerClass] %s, or remove the line", s.class)
}

func (s *section) provider() string { return cmp.Or(s.own.LBProvider, s.defaults.LBProvider) }

// objects looks up what cloud.conf names, with one result for each key that is set. The checks "login", "router",
// "providers" and "external network" have the remaining keys.
func (p *project) objects() []Result {
	var all []Result
	lookUp := func(check string, set bool, judge func() Result) {
		if set {
			all = append(all, judge().named(check))
		}
	}
	names := &p.Config.Networking
	lookUp("internal-network-name", len(names.InternalNetworkNames) > 0, p.internalNetworks)
	lookUp("public-network-name", len(names.PublicNetworkNames) > 0, p.publicNetworks)
	for _, s := range sections(p.Config) {
		own := &s.own
		lookUp(s.check("network-id"), own.NetworkID != "", func() Result { return p.vipNetwork(&s) })
		lookUp(s.check("subnet-id"), own.SubnetID != "", func() Result { return p.vipSubnet(&s) })
		lookUp(s.check("member-subnet-id"), own.MemberSubnetID != "", func() Result { return p.subnet(&s, "member-subnet-id", own.MemberSubnetID) })
		lookUp(s.check("floating-network-id"), own.FloatingNetworkID != "" && s.class != "", func() Result { return p.floatingNetworkOfClass(&s) })
		floating := s.floatingSubnets()
		lookUp(s.check(string(floating.key())), floating != subnetChoice{}, func() Result { return p.floatingSubnet(&s, floating) })
		lookUp(s.check("flavor-id"), own.FlavorID != "", func() Result { return p.flavor(&s) })
		lookUp(s.check("availability-zone"), own.AvailabilityZone != "", func() Result { return p.zone(&s) })
	}
	lb := &p.Config.LoadBalancer
	lookUp("default-tls-container-ref", lb.Enabled && lb.DefaultTLSContainerRef != "", p.defaultCertificate)
	return all
}

// notChecked is the result of a look-up that has failed. show makes the same look-up by hand. A right that the
// credentials lack is no failure: the cluster uses the object without it, or another check reports the lack.
func notChecked(err error, show text.Command) Result {
	switch {
	case cloud.Forbidden(err):
		return result(Skipped, "not checked: these credentials may not look it up", "# with your own login:", show)
	case errors.Is(err, cloud.ErrNotFound), errors.Is(err, cloud.ErrUnsupported):
		return result(Skipped, "not checked: this cloud has no API for it")
	case errors.Is(err, context.DeadlineExceeded):
		return result(Unknown, "not checked: no answer in time", "# try again, with a longer --timeout")
	}
	return result(Unknown, "not checked: "+cloud.Text(err), show)
}

// butHas ends a sentence about a missing object with those that exist.
func butHas(names []string) string {
	if len(names) == 0 {
		return ", nor any other"
	}
	return ", only: " + strings.Join(lists.Abridged(lists.Unique(names), 5), ", ")
}
