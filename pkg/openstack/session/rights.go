package session

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"underlay/internal/cloud"
	"underlay/internal/lists"
)

// rights are the roles and access rules of a token, as Keystone returns them (keystone/common/render_token.py). They
// are used to explain a denial, because the services give no reason. They prevent a request only if its Operation is
// Optional.
type rights struct {
	Trust *struct {
		Trustor struct{ ID string } `json:"trustor_user"`
	} `json:"OS-TRUST:trust"`
	User  struct{ ID string }     `json:"user"`
	Roles []struct{ Name string } `json:"roles"`
	// Credential is nil unless the token is that of an application credential.
	Credential *struct {
		Rules []accessRule `json:"access_rules"`
	} `json:"application_credential"`
}

// accessRule allows an application credential one kind of call.
type accessRule struct{ Service, Method, Path string }

// roleHolder returns the ID of the user whose roles the token has. Without impersonation, a trust's token names the
// trustee as its user, and has roles of the trustor.
func (r rights) roleHolder() string {
	if r.Trust != nil {
		return r.Trust.Trustor.ID
	}
	return r.User.ID
}

// hasRules reports whether access rules limit the token.
func (r rights) hasRules() bool { return r.Credential != nil && len(r.Credential.Rules) > 0 }

// explainDenial appends the likely cause and the fix to a 401 or 403 error, based on the token's roles and access
// rules.
func (c *Call) explainDenial(denial *cloud.Error, method, path string) {
	var cause string
	switch sent := c.grant.Load(); {
	case sent == nil:
	case denial.Status == http.StatusUnauthorized && sent.rights.hasRules():
		cause, denial.Barred = sent.rights.ruleCause(method, path), true
	case denial.Status == http.StatusForbidden && c.service.LegacyRole != "" && !c.AdminOnly:
		cause = sent.rights.roleCause(c.service.LegacyRole)
	}
	if cause != "" {
		denial.Message += " (" + cause + ")"
	}
}

// roleCause describes the role that the service's default policy requires and the token lacks, or returns "". The
// cloud's actual policy cannot be read. Like oslo.policy, it compares roles case-insensitively.
func (r rights) roleCause(legacyRole string) string {
	var names []string
	for _, role := range r.Roles {
		names = append(names, strings.ToLower(role.Name))
	}
	slices.Sort(names)
	var missing []string
	if !slices.Contains(names, legacyRole) {
		missing = append(missing, legacyRole+" up to OpenStack 2024.2")
	}
	if !slices.Contains(names, "member") {
		missing = append(missing, "member from OpenStack 2025.1")
	}
	if len(names) == 0 || len(missing) == 0 || slices.Contains(names, "admin") {
		return ""
	}
	fix := "ask your OpenStack administrator for it"
	if r.Credential != nil {
		fix = "create the application credential again without --role, as a user who has that role"
	}
	return fmt.Sprintf("the default policy requires the role %s, and the credentials have only %s: %s",
		strings.Join(missing, " and "), shorten(strings.Join(names, ", ")), fix)
}

const (
	useCurrentRules = "create a credential with the current rules in manifests/examples, or one without access rules"
	missingRule     = "the access rules of the application credential do not allow this call: " + useCurrentRules
)

// ruleCause explains a 401 for a valid token with access rules. keystonemiddleware returns that status if the service
// has no service_type, if the catalog or the rules lack that type, or if no rule matches the whole path as the service
// sees it (auth_token/__init__.py, validate_allowed_request). The client cannot tell whether a proxy removes a prefix
// from the path.
func (r rights) ruleCause(method, path string) string {
	const serviceType = "the service has no service_type in [keystone_authtoken], or one that the catalog or the rules lack"
	prefix, own := splitVersion(path)
	switch {
	case r.allows(method, path):
		return "the access rules of the application credential allow this call, so " + serviceType +
			": ask your OpenStack administrator to set it, or use a credential without access rules"
	case r.allows(method, "/"+own):
		return fmt.Sprintf("the access rules of the application credential do not cover the path prefix %s, or %s: %s",
			strings.TrimSuffix(prefix, "/"), serviceType, useCurrentRules)
	}
	return missingRule
}

// allows reports whether a rule for any service matches the call.
func (r rights) allows(method, path string) bool {
	return slices.ContainsFunc(r.Credential.Rules, func(rule accessRule) bool {
		return rule.Method == method && pathMatches(rule.Path, path)
	})
}

// forbids reports whether the access rules certainly deny a call to the service. A proxy may change the prefix of the
// path, so paths are also compared without their prefixes. If no rule has one of the service's known types, the cloud
// may use another type for it, so the rules for all services are considered.
func (r rights) forbids(service Service, method, path string) bool {
	if !r.hasRules() {
		return false
	}
	types := append([]string{service.Kind, service.Fallback}, service.Aliases...)
	rules := lists.Filter(r.Credential.Rules, func(rule accessRule) bool { return slices.Contains(types, rule.Service) })
	if len(rules) == 0 {
		rules = r.Credential.Rules
	}
	return !slices.ContainsFunc(rules, func(rule accessRule) bool {
		return rule.Method == method && (pathMatches(rule.Path, path) || pathMatches(withoutPrefix(rule.Path), withoutPrefix(path)))
	})
}

// withoutPrefix returns a path from its version on, or all of a path that has none.
func withoutPrefix(path string) string {
	if _, own := splitVersion(path); own != "" {
		return "/" + own
	}
	return path
}

// wildcards matches the wildcards in a rule's path after regexp.QuoteMeta has escaped them.
var wildcards = regexp.MustCompile(`\\\*\\\*|\\\*|\\\{[^}]*\}`)

// pathMatches compares as keystonemiddleware does: ** stands for any text, * and {name} for one segment.
func pathMatches(pattern, path string) bool {
	expression := wildcards.ReplaceAllStringFunc(regexp.QuoteMeta(pattern), func(wildcard string) string {
		if wildcard == `\*\*` {
			return ".*"
		}
		return "[^/]+"
	})
	matches, err := regexp.MatchString("^"+expression+"$", path)
	return err == nil && matches
}
