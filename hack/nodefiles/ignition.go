package main

import (
	"encoding/base64"
	"encoding/json"
)

type object = map[string]any

// ignition is the configuration in the form 3.4.0, which is what Butane makes of
// flatcar 1.1.0 (https://coreos.github.io/ignition/configuration-v3_4/).
func (n *node) ignition() ([]byte, error) {
	storage := object{}
	for _, directory := range n.Storage.Directories {
		storage["directories"] = append(list(storage["directories"]), directory.ignition())
	}
	for _, file := range n.Storage.Files {
		created := file.ignition()
		created["contents"] = object{"source": "data:;base64," + base64.StdEncoding.EncodeToString([]byte(file.content))}
		storage["files"] = append(list(storage["files"]), created)
	}
	var units []any
	for _, u := range n.Systemd.Units {
		units = append(units, u.ignition())
	}
	text, err := json.MarshalIndent(object{
		"ignition": object{"version": "3.4.0"}, "storage": storage, "systemd": object{"units": units},
	}, "", "  ")
	return append(text, '\n'), err
}

func list(value any) []any {
	already, _ := value.([]any)
	return already
}

func (e entry) ignition() object {
	created := object{"path": e.Path, "mode": e.Mode}
	if e.Overwrite != nil {
		created["overwrite"] = *e.Overwrite
	}
	for key, owner := range map[string]owner{"user": e.User, "group": e.Group} {
		if owner.ID != nil {
			created[key] = object{"id": *owner.ID}
		}
	}
	return created
}

func (u unit) ignition() object {
	created := object{"name": u.Name}
	if u.Enabled != nil {
		created["enabled"] = *u.Enabled
	}
	if u.content != "" {
		created["contents"] = u.content
	}
	for _, d := range u.Dropins {
		created["dropins"] = append(list(created["dropins"]), object{"name": d.Name, "contents": d.content})
	}
	return created
}
