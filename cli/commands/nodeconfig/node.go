// Package nodeconfig makes the files that a node needs for pod routes. Build turns Settings into a Node, which has
// three forms: cloud-init, Ignition and a folder. The package calls no cloud.
package nodeconfig

import (
	"io/fs"
	"slices"
)

const (
	unitFolder = "/etc/systemd/system/"
	// checkUnit fails if the node lacks something. No other unit depends on it.
	checkUnit = "pods-check.service"
)

// Node is all that is put on a machine.
type Node struct {
	Directories []Entry
	Files       []Entry
	Units       []Unit
}

// Entry is a file or a directory.
type Entry struct {
	Path string
	Mode fs.FileMode
	// User and Group are IDs; 0 is root.
	User, Group int
	Content     string
	// Overwrite lets Ignition replace a file of the image. The other forms always do.
	Overwrite bool
	// Base64 encodes the content in cloud-init's form. Ignition's always does.
	Base64 bool
}

// Unit is a systemd unit, or without Content only drop-ins for a unit of the image. Its JSON is Ignition's.
type Unit struct {
	Content string   `json:"contents,omitempty"`
	DropIns []DropIn `json:"dropins,omitempty"`
	// Enabled is nil to leave the unit as it is. An enabled unit must be wanted by multi-user.target.
	Enabled *bool  `json:"enabled,omitempty"`
	Name    string `json:"name"`
}

// DropIn is a file that adds to a unit.
type DropIn struct {
	Content string `json:"contents"`
	Name    string `json:"name"`
}

// allFiles returns the files, and the units as files.
func (n Node) allFiles() []Entry {
	files := slices.Clone(n.Files)
	for _, unit := range n.Units {
		if unit.Content != "" {
			files = append(files, Entry{Path: unitFolder + unit.Name, Mode: 0o644, Content: unit.Content})
		}
		for _, dropIn := range unit.DropIns {
			files = append(files, Entry{Path: unitFolder + unit.Name + ".d/" + dropIn.Name, Mode: 0o644, Content: dropIn.Content})
		}
	}
	return files
}

func (n Node) enabledUnits() []string {
	var names []string
	for _, unit := range n.Units {
		if unit.Enabled != nil && *unit.Enabled {
			names = append(names, unit.Name)
		}
	}
	return names
}
