//go:build linux

package testbed

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
)

// register makes what Keystone must know: a user and three endpoints for each
// service, and the user for whom all this is done, with projects.
func (te *Testbed) register(ctx context.Context) error {
	serviceProject, err := te.create(ctx, "project", object{"name": "service", "domain_id": "default"})
	if err != nil {
		return err
	}
	if te.opts.Release == Zed { // whose bootstrap does not make this role
		if _, err := te.create(ctx, "role", object{"name": "service"}); err != nil {
			return err
		}
	}
	roles, err := te.roles(ctx, "admin", "service", "member")
	if err != nil {
		return err
	}
	for _, s := range te.services[1:] {
		if _, err := te.addUser(ctx, s.name, serviceProject, roles["admin"], roles["service"]); err != nil {
			return err
		}
		if err := te.addEndpoints(ctx, s.name, s.kind, s.path); err != nil {
			return err
		}
		for kind, path := range s.aliases {
			if err := te.addEndpoints(ctx, s.name, kind, path); err != nil {
				return err
			}
		}
	}
	wanted := []string{roles["member"]}
	for _, s := range te.services {
		for _, name := range s.roles {
			id, err := te.create(ctx, "role", object{"name": name})
			if err != nil {
				return err
			}
			wanted = append(wanted, id)
		}
	}
	return te.addTenant(ctx, wanted)
}

// addTenant makes the cloud's user and all projects that it has a part in.
func (te *Testbed) addTenant(ctx context.Context, roles []string) error {
	project, err := te.create(ctx, "project", object{"name": Project, "domain_id": "default"})
	if err != nil {
		return err
	}
	user, err := te.addUser(ctx, User, project, roles...)
	if err != nil {
		return err
	}
	for _, name := range MoreProjects {
		project, err := te.create(ctx, "project", object{"name": name, "domain_id": "default"})
		if err != nil {
			return err
		}
		if err := te.assign(ctx, project, user, roles); err != nil {
			return err
		}
	}
	return nil
}

// addEndpoints puts a service's addresses into the catalog under one type.
func (te *Testbed) addEndpoints(ctx context.Context, name, kind, path string) error {
	id, err := te.create(ctx, "service", object{"name": name, "type": kind})
	if err != nil {
		return err
	}
	for _, audience := range []string{"public", "internal", "admin"} {
		_, err := te.create(ctx, "endpoint", object{"service_id": id, "interface": audience, "region_id": Region, "url": te.url(name) + path})
		if err != nil {
			return err
		}
	}
	return nil
}

type object = map[string]any

// create makes one thing in Keystone and gives its id.
func (te *Testbed) create(ctx context.Context, kind string, what object) (string, error) {
	created := map[string]struct{ ID string }{}
	if err := te.admin.Do(ctx, http.MethodPost, "identity", "/"+kind+"s", object{kind: what}, &created); err != nil {
		return "", fmt.Errorf("make %s: %w", kind, err)
	}
	return created[kind].ID, nil
}

// addUser makes a user with roles in a project, and gives its id.
func (te *Testbed) addUser(ctx context.Context, name, project string, roles ...string) (string, error) {
	id, err := te.create(ctx, "user", object{"name": name, "password": te.secret, "domain_id": "default"})
	if err != nil {
		return "", err
	}
	return id, te.assign(ctx, project, id, roles)
}

// assign gives a user roles in a project.
func (te *Testbed) assign(ctx context.Context, project, user string, roles []string) error {
	for _, role := range roles {
		if err := te.admin.Do(ctx, http.MethodPut, "identity", "/projects/"+project+"/users/"+user+"/roles/"+role, nil, nil); err != nil {
			return fmt.Errorf("give a user a role: %w", err)
		}
	}
	return nil
}

// roles finds those that Keystone's bootstrap has made, by name.
func (te *Testbed) roles(ctx context.Context, names ...string) (map[string]string, error) {
	ids := map[string]string{}
	for _, name := range names {
		var found struct{ Roles []struct{ ID string } }
		if err := te.admin.Do(ctx, http.MethodGet, "identity", "/roles?name="+url.QueryEscape(name), nil, &found); err != nil {
			return nil, fmt.Errorf("find role %s: %w", name, err)
		}
		if len(found.Roles) != 1 {
			return nil, fmt.Errorf("find role %s: there are %d", name, len(found.Roles))
		}
		ids[name] = found.Roles[0].ID
	}
	return ids, nil
}
