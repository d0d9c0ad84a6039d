package openstack

import (
	"maps"
	"net/http"
	"slices"
	"time"
)

// Volume types as cinder/api/v3/types.py and cinder/api/contrib/types_extra_specs.py
// have them. They are made by hand: a project only looks at them.

// defaultVolumeType is default_volume_type.
const defaultVolumeType = "__DEFAULT__"

// cinderType is a volume type.
type cinderType struct {
	ID, Name, Description string
	Public, Encrypted     bool
	// projects may use it if it is not public.
	projects []string
	specs    map[string]string
	secret   bool
}

func (c *cinderType) multiattach() bool { return c.specs["multiattach"] == "<is> True" }

// backendName is the volume_backend_name of every backend.
const backendName = "lvm"

// hasNoBackend reports whether no backend has volumes of the type.
func (c *cinderType) hasNoBackend() bool {
	name, named := c.specs["volume_backend_name"]
	return named && name != backendName
}

// visible reports whether a project may use the type.
func (c *cinderType) visible(t *token) bool {
	return c.Public || t.Admin || slices.Contains(c.projects, t.ProjectID)
}

// userSpecs are the extra specs that everyone sees (cinder/api/api_utils.py,
// USER_VISIBLE_EXTRA_SPECS).
var userSpecs = []string{"RESKEY:availability_zones", "multiattach", "replication_enabled"}

// typeNamed finds a type by name or id.
func (c *cinder) typeNamed(r *request, nameOrID string) *cinderType {
	for _, k := range c.types {
		if (k.ID == nameOrID || k.Name == nameOrID) && k.visible(r.Token) {
			return k
		}
	}
	return nil
}

func (c *cinder) registerTypes(t routeTable) {
	c.on(t, "GET /types", 0, http.StatusOK, func(r *request) (any, error) {
		list := cinderList[*cinderBase]{
			cloud: c.cloud, links: "volume_type_links", name: "volume_types", what: "Volume type", table: &cinderTable[*cinderBase]{},
			brief: func(r *request, row *cinderBase) map[string]any { return typeView(r, c.typeNamed(r, row.ID)) },
			words: []string{"is_public"},
		}
		for i, k := range c.types {
			if k.visible(r.Token) {
				list.table.add(&cinderBase{ID: k.ID, Name: k.Name, ProjectID: r.Token.ProjectID, Created: time.Unix(int64(i), 0)})
			}
		}
		return list.serve(r)
	})
	one := func(run func(r *request, k *cinderType) any) cinderOperation {
		return func(r *request) (any, error) {
			id := r.Vars["id"]
			at := slices.IndexFunc(c.types, func(k *cinderType) bool { return k.ID == id && k.visible(r.Token) })
			if id == "default" {
				at = 0
			}
			if at < 0 {
				return nil, cinderNotFound("Volume type", id)
			}
			return run(r, c.types[at]), nil
		}
	}
	c.on(t, "GET /types/{id}", 0, http.StatusOK, one(func(r *request, k *cinderType) any {
		return map[string]any{"volume_type": typeView(r, k)}
	}))
	c.on(t, "GET /types/{id}/extra_specs", 0, http.StatusOK, one(func(r *request, k *cinderType) any {
		return map[string]any{"extra_specs": k.shownSpecs(r)}
	}))
}

// shownSpecs are the extra specs that a caller sees.
func (c *cinderType) shownSpecs(r *request) map[string]string {
	specs := map[string]string{}
	maps.Copy(specs, c.specs)
	if !r.Token.Admin {
		maps.DeleteFunc(specs, func(key, _ string) bool { return !slices.Contains(userSpecs, key) })
	}
	return specs
}

func typeView(r *request, k *cinderType) map[string]any {
	view := map[string]any{
		"id": k.ID, "name": k.Name, "description": nullable(k.Description), "is_public": k.Public,
		"os-volume-type-access:is_public": k.Public,
	}
	if !k.secret || r.Token.Admin {
		view["extra_specs"] = k.shownSpecs(r)
	}
	if r.Token.Admin {
		view["qos_specs_id"] = nil
	}
	return view
}
