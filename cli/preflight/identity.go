package preflight

import (
	"errors"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/internal/text"
	"underlay/pkg/config"
)

const newCredential text.Command = "openstack application credential create underlay"

// The roles that the default policies of Octavia and Barbican require up to OpenStack 2024.2.
const balancerRole, secretRole = "load-balancer_member", "creator"

func (p *project) login() Result {
	switch err := p.identity.Err; {
	case errors.Is(err, cloud.ErrDenied):
		return result(Fails, "Keystone refuses the credentials: "+cloud.Text(err), refusedLogin(p.Config.Global.Method())...)
	case err != nil:
		r := unread(err)
		r.Fix = append(r.Fix[:0:0], "# check the auth URL and the CA file, and that this machine reaches Keystone")
		return r
	case p.identity.Value.Project == "":
		return result(Fails, "the token has no project", "# name one: tenant-name in [Global], project_name in clouds.yaml, or OS_PROJECT_NAME")
	}
	return result(OK, "project "+p.identity.Value.Project+", by "+string(p.Config.Global.Method()))
}

// refusedLogin lists what may be wrong: Keystone gives the same answer for all of it.
func refusedLogin(by config.Method) []text.Command {
	switch by {
	case config.ByPassword:
		return []text.Command{"# check the user, the password, the project and their domains; the user needs a role in the project"}
	case config.ByOIDC:
		return []text.Command{"# docs/how-to/authenticate-with-oidc.md has the causes, and what to ask of the cloud's administrator"}
	default:
		return []text.Command{"# they are wrong, expired or deleted. Log in as a member of the project, and create new ones:", newCredential}
	}
}

// roles judges by the default policies. Which policy a cloud has cannot be read, and no write is tried.
func (p *project) roles() Result {
	roles := p.identity.Value.Roles
	has := func(names ...string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(roles, name) })
	}
	list := strings.Join(roles, ", ")
	switch {
	case has("admin"):
		return result(Warning, list+": admin gives the cluster power over other projects", p.withoutAdmin()...)
	case !has("member", "_member_") && !slices.ContainsFunc(roles, func(role string) bool {
		return !strings.HasSuffix(role, "reader") && !strings.HasSuffix(role, "observer")
	}):
		return result(Fails, list+": without member nothing can be written", p.grant("member")...)
	case !has("member", "_member_"):
		return result(Warning, list+": the default policies require member", p.grant("member")...)
	case p.Config.LoadBalancer.Enabled && has("load-balancer_observer") && !has(balancerRole):
		return result(Warning, list+": up to OpenStack 2024.2, creating load balancers requires load-balancer_member", p.grant(balancerRole)...)
	}
	return result(OK, list)
}

// grant is the fix for a missing role.
func (p *project) grant(role string) []text.Command {
	return []text.Command{
		"# an administrator grants it; then recreate any application credential",
		text.Commandf("openstack role add --user %s --project %s %s", p.identity.Value.User, p.identity.Value.Project, role),
	}
}

// withoutAdmin creates a credential with the roles that the cluster needs. Keystone refuses one that the user lacks.
func (p *project) withoutAdmin() []text.Command {
	create := newCredential + " --role member"
	if slices.Contains(p.identity.Value.Roles, "reader") { // in a credential of Zed, member does not imply it
		create += " --role reader"
	}
	var missing []string
	for _, role := range []string{balancerRole, secretRole} {
		if slices.Contains(p.identity.Value.Roles, role) {
			create += text.Commandf(" --role %s", role)
		} else {
			missing = append(missing, role)
		}
	}
	if len(missing) == 0 || !p.Config.LoadBalancer.Enabled {
		return []text.Command{create}
	}
	return []text.Command{create, "# up to OpenStack 2024.2 it also needs: " + text.Command(strings.Join(missing, ", "))}
}

// refusedFor reports whether a policy has refused a member who lacks the role. If an access rule is missing, the
// service returns 401, or the client does not send the request.
func (p *project) refusedFor(role string, err error) bool {
	if denial, ok := errors.AsType[*cloud.Error](err); ok && denial.Barred {
		return false
	}
	roles := p.identity.Value.Roles
	member := slices.Contains(roles, "member") || slices.Contains(roles, "_member_")
	return errors.Is(err, cloud.ErrDenied) && !cloud.Unauthenticated(err) && member && !slices.Contains(roles, role)
}

// accessRules checks the writes that the controller manager cannot do without. The other checks try the reads.
func (p *project) accessRules() Result {
	var calls []string
	need := func(on bool, more ...string) {
		if on {
			calls = append(calls, more...)
		}
	}
	lb := &p.Config.LoadBalancer
	need(p.wantsRoutes() || lb.Enabled && lb.ManageSecurityGroups, "PUT /v2.0/ports/ID")
	need(p.needsRouter() && p.features.Value.AtomicRoutes, "PUT /v2.0/routers/ID/add_extraroutes", "PUT /v2.0/routers/ID/remove_extraroutes")
	need(p.needsRouter() && !p.features.Value.AtomicRoutes, "PUT /v2.0/routers/ID")
	need(lb.Enabled, "POST /v2.0/lbaas/loadbalancers", "DELETE /v2.0/lbaas/loadbalancers/ID", "POST /v2.0/lbaas/listeners",
		"POST /v2.0/lbaas/pools", "PUT /v2.0/lbaas/pools/ID/members", "POST /v2.0/lbaas/healthmonitors")
	need(lb.Enabled && !lb.InternalLB, "POST /v2.0/floatingips", "DELETE /v2.0/floatingips/ID")
	need(lb.Enabled && lb.ManageSecurityGroups, "POST /v2.0/security-groups", "POST /v2.0/security-group-rules")
	calls = slices.DeleteFunc(calls, func(call string) bool {
		method, path, _ := strings.Cut(call, " ")
		return p.identity.Value.Allows(method, path)
	})
	if len(calls) > 0 {
		return result(Fails, "they do not allow the controller manager's "+strings.Join(calls, ", "), newCredential+" --access-rules manifests/examples/access-rules.json")
	}
	return result(OK, "they allow the controller manager's writes")
}
