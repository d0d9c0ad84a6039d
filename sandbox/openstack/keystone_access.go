package openstack

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// Application credentials and their access rules, as
// keystone/api/users.py and keystonemiddleware's validate_allowed_request have them.

// AccessRule allows one kind of call to an application credential.
type AccessRule struct {
	ID string `json:"id"`
	// Service is the catalog's type, e.g. "compute".
	Service string `json:"service"`
	Method  string `json:"method"`
	// Path is what the call's whole path must be: {name} and * stand for one segment,
	// ** for any text, e.g. "/v2.1/servers/{server_id}".
	Path string `json:"path"`
}

// Matches reports whether the rule's path matches that of a call.
func (r AccessRule) Matches(path string) bool {
	expression, found := pathExpressions.Load(r.Path)
	if !found {
		expression = pathExpression(r.Path)
		pathExpressions.Store(r.Path, expression)
	}
	return expression.(*regexp.Regexp).MatchString(path)
}

// pathExpressions caches pathExpression: compiling the rules for each call costs more than serving it.
var pathExpressions sync.Map

type appCredential struct {
	ID, Name, Secret string
	Description      string
	Unrestricted     bool
	// Rules are the only calls allowed. Without any, all are: Keystone leaves an empty list out of the token.
	Rules   []AccessRule
	Expires time.Time // zero: never
	user    *user
	project *project
	roles   []string
}

func (c *appCredential) expired() bool {
	return !c.Expires.IsZero() && !time.Now().Before(c.Expires)
}

// maxRulePath is the longest path of a rule that Keystone's schema accepts.
const maxRulePath = 225

// checkRules refuses what keystone/application_credential/schema.py does.
func checkRules(rules []AccessRule) *response {
	for _, rule := range rules {
		field, value := "", ""
		switch {
		case !strings.HasPrefix(rule.Path, "/") || len(rule.Path) > maxRulePath:
			field, value = "path", rule.Path
		case !slices.Contains([]string{"DELETE", "GET", "HEAD", "PATCH", "POST", "PUT"}, rule.Method):
			field, value = "method", rule.Method
		default:
			continue
		}
		refused := keystoneError(http.StatusBadRequest, "Invalid input for field/attribute "+field+". Value: "+value+".")
		return &refused
	}
	return nil
}

// allows reports whether the token's access rules, if any, let the call pass. A
// token may always be validated.
func (c *Cloud) allows(t *token, r *request, s *service) bool {
	return r.Pattern == "GET /v3/auth/tokens" || t.grants(c.gateOf(s), r.Method, r.ServicePath)
}

// gate is what keystonemiddleware in front of a service compares access rules with.
type gate struct {
	// serviceType is "" if the option is not set or names no type of the catalog: then no rule applies.
	serviceType string
	// prefix is the part of the path before the service's own, as far as the service sees it.
	prefix string
}

func (c *Cloud) gateOf(s *service) gate {
	g := gate{serviceType: s.kind}
	if configured, set := c.options.ServiceTypes[s.kind]; set {
		g.serviceType = configured
	}
	if !slices.ContainsFunc(c.services, func(listed *service) bool { return listed.kind == g.serviceType }) {
		g.serviceType = ""
	}
	if c.options.Mounted {
		g.prefix = s.prefix
	}
	return g
}

// grants compares a call with the token's rules; path is the service's own.
func (t *token) grants(at gate, method, path string) bool {
	if t.credential == nil || len(t.credential.Rules) == 0 {
		return true
	}
	return at.serviceType != "" && slices.ContainsFunc(t.credential.Rules, func(rule AccessRule) bool {
		return rule.Service == at.serviceType && rule.Method == method && rule.Matches(at.prefix+path)
	})
}

func pathExpression(pattern string) *regexp.Regexp {
	var out strings.Builder
	out.WriteString("^")
	for pattern != "" {
		switch end := strings.IndexByte(pattern, '}'); {
		case strings.HasPrefix(pattern, "**"):
			out.WriteString(".*")
			pattern = pattern[2:]
		case pattern[0] == '*':
			out.WriteString("[^/]+")
			pattern = pattern[1:]
		case pattern[0] == '{' && end > 0:
			out.WriteString("[^/]+")
			pattern = pattern[end+1:]
		default:
			out.WriteString(regexp.QuoteMeta(pattern[:1]))
			pattern = pattern[1:]
		}
	}
	out.WriteString("$")
	return regexp.MustCompile(out.String())
}
