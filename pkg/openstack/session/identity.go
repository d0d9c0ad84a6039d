package session

import (
	"context"
	"slices"
	"strings"
)

// Identity describes the user, project and permissions of the credentials, as Keystone reports them.
type Identity struct {
	// User is the ID of the user whose roles the token has. For a trust, that is the trustor.
	User string
	// Project is the project's ID, or "" if the token is not scoped to a project.
	Project string
	// Roles are sorted, and in lower case as oslo.policy compares them.
	Roles []string
	// Delegated is true for the token of an application credential or a trust.
	Delegated bool
	// Allows reports whether the access rules allow a call such as ("PUT", "/v2.0/ports/ID"), ignoring any path prefix.
	// It is nil if the credentials have no access rules.
	Allows func(method, path string) bool
}

// Identity returns the identity of the current token. It logs in first if necessary.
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
