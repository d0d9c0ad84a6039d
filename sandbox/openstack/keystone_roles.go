package openstack

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
)

// Roles, and what the default policies of Octavia and Barbican ask of them.

// The roles that Octavia and Barbican ask for up to 2024.2.
const (
	roleBalancerMember = "load-balancer_member"
	roleCreator        = "creator"
)

// withImplied adds the roles that others imply (keystone/cmd/bootstrap.py).
func withImplied(roles []string) []string {
	all := slices.Clone(roles)
	for _, rule := range [][2]string{{"admin", "member"}, {"member", "reader"}} {
		if slices.Contains(all, rule[0]) && !slices.Contains(all, rule[1]) {
			all = append(all, rule[1])
		}
	}
	return all
}

// hasAny reports whether the token has one of the roles.
func (t *token) hasAny(roles ...string) bool {
	return slices.ContainsFunc(t.roles, func(role string) bool { return slices.Contains(roles, role) })
}

// permits reports whether Octavia's policy lets the roles read or write (octavia/policies/base.py).
func (o *octavia) permits(t *token, method string) bool {
	legacy := o.cloud.options.LegacyPolicy
	switch {
	case t.Admin:
		return true
	case legacy && method == http.MethodGet:
		return t.hasAny(roleBalancerMember, "load-balancer_admin", "load-balancer_observer", "load-balancer_global_observer")
	case legacy:
		return t.hasAny(roleBalancerMember, "load-balancer_admin")
	case method == http.MethodGet:
		return t.hasAny("member", "reader")
	}
	return t.hasAny("member")
}

// admit refuses the roles that Barbican's policy does (barbican/common/policies/secrets.py). Who may read
// one secret is decided with that secret: its access list counts, too.
func (b *barbican) admit(r *request) *response {
	if r.Token == nil || r.Token.Admin || r.Method == http.MethodGet && r.Vars["id"] != "" {
		return nil
	}
	permitted := r.Token.hasAny("member")
	if b.cloud.options.LegacyPolicy {
		permitted = r.Token.hasAny(roleCreator) || r.Method == http.MethodGet && r.Token.hasAny("observer")
	}
	if permitted || !strings.HasPrefix(r.Path, "/v1/secrets") {
		return nil
	}
	operation := map[string]string{http.MethodGet: "Secret(s) retrieval", http.MethodPost: "Secret creation", http.MethodDelete: "Secret deletion"}[r.Method]
	refused := barbicanError(http.StatusForbidden, cmp.Or(operation, "Secret update")+" attempt not allowed - please review your user/project privileges")
	return &refused
}
