package nodeconfig

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
)

type object = map[string]any

// Ignition returns a configuration of version 3.4.0 (https://coreos.github.io/ignition/configuration-v3_4/).
func (n Node) Ignition() ([]byte, error) {
	storage := map[string][]object{}
	for _, dir := range n.Directories {
		storage["directories"] = append(storage["directories"], dir.ignition())
	}
	for _, file := range n.Files {
		created := file.ignition()
		created["contents"] = object{"source": "data:;base64," + base64.StdEncoding.EncodeToString([]byte(file.Content))}
		storage["files"] = append(storage["files"], created)
	}
	config := object{"ignition": object{"version": "3.4.0"}, "storage": storage, "systemd": object{"units": n.Units}}
	text, err := json.MarshalIndent(config, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("encode the Ignition configuration: %w", err)
	}
	return append(text, '\n'), nil
}

func (e Entry) ignition() object {
	created := object{"path": e.Path, "mode": e.Mode}
	if e.Overwrite {
		created["overwrite"] = true
	}
	if e.User != 0 {
		created["user"] = object{"id": e.User}
	}
	if e.Group != 0 {
		created["group"] = object{"id": e.Group}
	}
	return created
}
