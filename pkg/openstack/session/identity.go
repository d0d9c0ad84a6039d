package session

import (
	"context"
	"slices"
	"strings"
)

// Identity is what Keystone says about the credentials.
type Identity struct {
	// User is the ID of the user who has the roles: with a trust, the trustor.
	User string
	// Project is the ID, or "" for a token without one.
	Project string
	// Roles are sorted, and in lower case as oslo.policy compares them.
	Roles []string
	// Delegated: the token is that of an application credential or a trust.
	Delegated bool
	// Allows reports whether the access rules have a call such as ("PUT", "/v2.0/ports/ID"), behind any prefix. It is nil
	// without rules.
	Allows func(method, path string) bool
}

// Identity logs in, unless there is a token.
func (s *Session) Identity(ctx context.Context) (Identity, error) {
	grant, err := s.keys.current(ctx)
	if err != nil {
		return Identity{}, err
	}
	id := Identity{User: grant.rights.roleHolder(), Project: grant.project, Delegated: grant.rights.Credential != nil || grant.rights.Trust != nil}
	for _, role := range grant.rights.Roles {
		id.Roles = append(id.Roles, strings.ToLower(role.Name))
	}
	slices.Sort(id.Roles)
	if grant.rights.hasRules() {
		id.Allows = func(method, path string) bool { return !grant.rights.forbids(Service{}, method, path) }
	}
	return id, nil
}
