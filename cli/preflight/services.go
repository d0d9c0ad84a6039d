package preflight

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/internal/text"
	"underlay/pkg/loadbalancer/tree"
	"underlay/pkg/openstack"
)

func (p *project) servers() Result {
	if p.nova != nil {
		return unread(p.nova)
	}
	return result(OK, "Nova lists them")
}

func (p *project) inRegion() string {
	if region := p.Config.Global.Region; region != "" {
		return " in region " + region
	}
	return ""
}

func (p *project) loadBalancers() Result {
	switch err := p.balancers.Err; {
	case !p.Config.LoadBalancer.Enabled:
		return result(Skipped, "cloud.conf turns them off")
	case errors.Is(err, cloud.ErrUnsupported):
		return result(Fails, "the catalog has no Octavia"+p.inRegion(), "# ask your OpenStack administrator for it, or write enabled=false into [LoadBalancer]")
	case p.refusedFor(balancerRole, err):
		return result(Fails, "Octavia refuses these credentials: up to OpenStack 2024.2 it requires the role "+balancerRole, p.grant(balancerRole)...)
	case err != nil:
		return unread(err)
	case p.version.Err != nil:
		return result(OK, "Octavia lists them")
	}
	return result(OK, "Octavia, API "+p.version.Value.String())
}

func (p *project) providersCheck() Result {
	if p.providers.Err != nil {
		return unreadExtra(p.providers.Err, "openstack loadbalancer provider list")
	}
	offered, provider := p.providers.Value, p.Config.LoadBalancer.LBProvider
	list := strings.Join(offered, ", ")
	missing := func(name, section string) Result {
		fix := text.Command("# ask your OpenStack administrator for a provider")
		if len(offered) > 0 {
			fix = text.Commandf("# write lb-provider=%s into ", offered[0]) + text.Command(section)
		}
		return result(Fails, "the cloud has no provider "+name+", only: "+list, fix)
	}
	if !slices.Contains(offered, provider) {
		return missing(provider, "[LoadBalancer]")
	}
	for _, name := range slices.Sorted(maps.Keys(p.Config.LoadBalancerClasses)) {
		if own := p.Config.LoadBalancerClasses[name].LBProvider; own != "" && !slices.Contains(offered, own) {
			return missing(own, "its [LoadBalancerClass]")
		}
	}
	return result(OK, provider+" is used; the cloud has "+list)
}

func (p *project) certificatesCheck() Result {
	switch err := p.certificates.Err; {
	case p.Config.LoadBalancer.LBProvider == tree.OVN:
		return result(Skipped, "the provider ovn does not terminate TLS")
	case errors.Is(err, cloud.ErrUnsupported):
		return result(Skipped, "the catalog has no Barbican"+p.inRegion()+": load balancers cannot terminate TLS")
	case p.refusedFor(secretRole, err):
		return result(Skipped, "Barbican refuses these credentials: up to OpenStack 2024.2, terminating TLS requires the role "+secretRole, p.grant(secretRole)...)
	case cloud.Forbidden(err):
		return result(Skipped, "Barbican refuses these credentials: load balancers cannot terminate TLS",
			"# that needs the role creator up to OpenStack 2024.2, and the rules of manifests/examples/access-rules-tls.json")
	case err != nil:
		return unread(err)
	case p.identity.Value.Delegated && p.version.Err == nil && openstack.MayNeedPasswordForTLS(p.version.Value):
		return result(OK, "Barbican lists them; but "+openstack.OldTLSAdvice) // no warning: the cloud may have the fix
	}
	return result(OK, "Barbican lists them")
}

// quota is one limit of the project.
type quota struct {
	what string
	openstack.Quota
	// flag raises it.
	flag text.Command
}

// judgeQuotas lists what is left of each quota. One that is used up gives the state; set is the command that raises it.
func (p *project) judgeQuotas(state State, set text.Command, all ...quota) Result {
	var left, full []string
	var flags text.Command
	for _, q := range all {
		switch {
		case q.Limit < 0:
		case q.Used >= q.Limit:
			full = append(full, fmt.Sprintf("%s (%d of %d)", q.what, q.Used, q.Limit))
			flags += " " + q.flag + text.Commandf(" %s", max(2*q.Used, 10))
		default:
			left = append(left, fmt.Sprintf("%s %d", q.what, q.Limit-q.Used))
		}
	}
	switch {
	case len(full) > 0:
		return result(state, "used up: "+strings.Join(full, ", "), "# delete what is unused, or have an administrator run:", set+flags+text.Commandf(" %s", p.identity.Value.Project))
	case len(left) == 0:
		return result(OK, "no limits")
	}
	return result(OK, "left: "+strings.Join(left, ", "))
}

func (p *project) networkQuotasCheck() Result {
	if p.networkQuotas.Err != nil {
		return unreadExtra(p.networkQuotas.Err, "openstack quota show --usage --network")
	}
	var all []quota
	add := func(needed bool, resource, what string, flag text.Command) {
		if q, has := p.networkQuotas.Value[resource]; has && needed {
			all = append(all, quota{what, q, flag})
		}
	}
	add(true, "port", "ports", "--ports")
	add(p.usesFloatingIPQuota(), "floatingip", "floating IPs", "--floating-ips")
	add(p.Config.LoadBalancer.ManageSecurityGroups, "security_group", "security groups", "--secgroups")
	add(p.Config.LoadBalancer.ManageSecurityGroups, "security_group_rule", "rules", "--secgroup-rules")
	return p.judgeQuotas(Fails, "openstack quota set", all...)
}

// balancerQuotas knows what is used only of load balancers. Of their parts it finds the limits that allow none.
func (p *project) balancerQuotas() Result {
	if p.balancerLimits.Err != nil {
		return unreadExtra(p.balancerLimits.Err, text.Commandf("openstack loadbalancer quota show %s", p.identity.Value.Project))
	}
	var all []quota
	if limit, has := p.balancerLimits.Value["load_balancer"]; has {
		existing := slices.DeleteFunc(slices.Clone(p.balancers.Value), func(b tree.Balancer) bool { return b.Provisioning == tree.Deleted })
		all = append(all, quota{"load balancers", openstack.Quota{Limit: limit, Used: len(existing)}, "--loadbalancer"})
	}
	for _, part := range []string{"listener", "pool", "member", "health_monitor"} {
		needed := part != "health_monitor" || p.Config.LoadBalancer.CreateMonitor
		if limit, has := p.balancerLimits.Value[part]; has && limit == 0 && needed {
			all = append(all, quota{what: strings.ReplaceAll(part, "_", " ") + "s", flag: text.Command("--" + strings.ReplaceAll(part, "_", ""))})
		}
	}
	return p.judgeQuotas(Fails, "openstack loadbalancer quota set", all...)
}

// volumesCheck never fails: cloud.conf does not say whether the cluster will have the CSI driver.
func (p *project) volumesCheck() Result {
	switch err := p.volumes.Err; {
	case errors.Is(err, cloud.ErrUnsupported):
		return result(Skipped, "the catalog has no Cinder"+p.inRegion())
	case cloud.Forbidden(err):
		return result(Skipped, "Cinder refuses these credentials: the CSI driver needs others",
			"openstack application credential create underlay-csi --access-rules manifests/examples/access-rules-csi.json")
	case err != nil:
		return unread(err)
	}
	l := p.volumes.Value
	return p.judgeQuotas(Warning, "openstack quota set",
		quota{"volumes", openstack.Quota{Limit: int(l.MaxVolumes), Used: int(l.UsedVolumes)}, "--volumes"},
		quota{"GiB", openstack.Quota{Limit: int(l.MaxGigabytes), Used: int(l.UsedGigabytes)}, "--gigabytes"})
}
