package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"sigs.k8s.io/yaml"

	"underlay/cli/commands/nodeconfig"
)

// node is the part of a Butane file of the variant flatcar 1.1.0 that is used here
// (https://coreos.github.io/butane/config-flatcar-v1_1/). What is not here is
// refused, so that nothing is lost on the way.
type node struct {
	Variant string `json:"variant"`
	Version string `json:"version"`
	Storage struct {
		Directories []entry `json:"directories"`
		Files       []entry `json:"files"`
	} `json:"storage"`
	Systemd struct {
		Units []unit `json:"units"`
	} `json:"systemd"`
}

// entry is a directory or a file.
type entry struct {
	Path      string      `json:"path"`
	Mode      os.FileMode `json:"mode"`
	Overwrite bool        `json:"overwrite"`
	User      owner       `json:"user"`
	Group     owner       `json:"group"`
	Contents  struct {
		Local string `json:"local"`
	} `json:"contents"`
}

type owner struct {
	ID int `json:"id"`
}

// unit is a unit of systemd, or what is added to one.
type unit struct {
	Name          string   `json:"name"`
	Enabled       *bool    `json:"enabled"`
	ContentsLocal string   `json:"contents_local"`
	Dropins       []dropin `json:"dropins"`
}

type dropin struct {
	Name          string `json:"name"`
	ContentsLocal string `json:"contents_local"`
}

// read reads a Butane file and the local files that it names, below dir.
func read(name, dir string) (*nodeconfig.Node, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	n := &node{}
	if err := yaml.UnmarshalStrict(text, n); err != nil {
		return nil, err
	}
	if n.Variant != "flatcar" || n.Version != "1.1.0" {
		return nil, fmt.Errorf("variant %s %s: only flatcar 1.1.0 is known here", n.Variant, n.Version)
	}
	return n.resolve(dir)
}

// resolve reads the local files below dir.
func (n *node) resolve(dir string) (*nodeconfig.Node, error) {
	var problems []error
	local := func(name string) string {
		content, err := os.ReadFile(filepath.Join(dir, name))
		problems = append(problems, err)
		return string(content)
	}
	resolved := &nodeconfig.Node{}
	for _, directory := range n.Storage.Directories {
		resolved.Directories = append(resolved.Directories, directory.with(""))
	}
	for _, file := range n.Storage.Files {
		resolved.Files = append(resolved.Files, file.with(local(file.Contents.Local)))
	}
	for _, u := range n.Systemd.Units {
		one := nodeconfig.Unit{Name: u.Name, Enabled: u.Enabled}
		if u.ContentsLocal != "" {
			one.Content = local(u.ContentsLocal)
		}
		for _, d := range u.Dropins {
			one.DropIns = append(one.DropIns, nodeconfig.DropIn{Name: d.Name, Content: local(d.ContentsLocal)})
		}
		resolved.Units = append(resolved.Units, one)
	}
	return resolved, errors.Join(problems...)
}

func (e entry) with(content string) nodeconfig.Entry {
	return nodeconfig.Entry{Path: e.Path, Mode: e.Mode, User: e.User.ID, Group: e.Group.ID, Overwrite: e.Overwrite, Content: content}
}
