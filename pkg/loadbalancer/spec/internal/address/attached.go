package address

import (
	"fmt"
	"slices"

	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/facts"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

const adviceNewAddress = "an attached floating IP is not replaced; make the Service internal and then external again to get a new one"

// AttachedInput is what CheckAttached depends on.
type AttachedInput struct {
	Request FloatingRequest
	// Annotated is true if an annotation of the Service selects the network or the subnets.
	Annotated bool
	// LastNetworkID is the network that the Service requested at the last reconcile.
	LastNetworkID stored.Entry[string]
	// Desired is the result of FloatingIP.
	Desired *tree.DesiredFloatingIP
	Actual  tree.Actual
	Subnets []neutron.Subnet
}

// CheckAttached returns warnings for floating IP settings that have no effect because the existing floating IP is kept.
func CheckAttached(in AttachedInput) []problem.Notice {
	floating, actual := in.Desired, in.Actual
	if floating == nil || floating.Unusable || floating.Address != "" || actual.Balancer == nil || !actual.Owned {
		return nil
	}
	ip := lists.First(actual.FloatingIPs, actual.Balancer.Behind)
	if ip == nil {
		return nil
	}
	mayContain := func(id string) bool { // nothing is known about a subnet that is not visible
		s := facts.Facts{Subnets: in.Subnets}.Subnet(id)
		return s == nil || s.Contains(ip.Address)
	}
	newNotice := func(format string, args ...any) []problem.Notice {
		return []problem.Notice{{Reason: problem.SettingIsFixed, Message: fmt.Sprintf(format, args...) + "; " + adviceNewAddress, Advice: !in.Annotated}}
	}
	network := in.Request.Network
	removed := network.Value == "" && in.LastNetworkID.Is(ip.NetworkID)
	switch {
	case ip.NetworkID != "" && network.Value != "" && network.Value != ip.NetworkID:
		return newNotice("%s requests %s, but floating IP %s is in network %s", network.DescribeSource(setting.FloatNetworkID), network.Value, ip.Address, ip.NetworkID)
	case ip.NetworkID != "" && removed && floating.NetworkID != ip.NetworkID:
		return newNotice("%s was removed, but floating IP %s is still in network %s", setting.FloatNetworkID, ip.Address, ip.NetworkID)
	case floating.BlockedReason != "":
		return newNotice("%s", floating.BlockedReason)
	case len(floating.SubnetIDs) > 0 && !slices.ContainsFunc(floating.SubnetIDs, mayContain):
		return newNotice("%s requests a subnet other than that of floating IP %s", in.Request.Subnets.settingName(), ip.Address)
	}
	return nil
}
