//go:build linux

package lab

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"strings"

	ignition "github.com/coreos/ignition/v2/config/v3_4"
	"github.com/coreos/ignition/v2/config/v3_4/types"

	"underlay/test/internal/machine"
)

// provisioned is what an unattended install puts on a node, read from the Ignition
// configuration that manifests/node ships, and the kubelet's flags in it.
func (l *Lab) provisioned(controlPlane bool) (files []machine.File, kubelet []string, err error) {
	name := "node/worker.ign"
	if controlPlane {
		name = "node/control-plane.ign"
	}
	text, err := os.ReadFile(l.manifest(name))
	if err != nil {
		return nil, nil, err
	}
	config, report, err := ignition.Parse(text)
	if err != nil {
		return nil, nil, fmt.Errorf("read %s: %w: %s", name, err, report.String())
	}
	for _, d := range config.Storage.Directories {
		files = append(files, machine.File{Path: d.Path, Mode: os.ModeDir | os.FileMode(*d.Mode), UID: number(d.User.ID)})
	}
	for _, f := range config.Storage.Files {
		encoded, _ := strings.CutPrefix(*f.Contents.Source, "data:;base64,")
		content, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil {
			return nil, nil, fmt.Errorf("read %s in %s: %w", f.Path, name, err)
		}
		files = append(files, machine.File{Path: f.Path, Content: content, Mode: os.FileMode(*f.Mode), UID: number(f.User.ID)})
	}
	kubelet, err = kubeletFlags(config, files)
	return append(files, unitFiles(config)...), kubelet, err
}

// unitFiles returns the units and their drop-ins as files.
func unitFiles(config types.Config) []machine.File {
	var files []machine.File
	for _, unit := range config.Systemd.Units {
		if unit.Contents != nil {
			files = append(files, machine.File{Path: machine.UnitFolder + unit.Name, Content: []byte(*unit.Contents), Mode: 0o644})
		}
		for _, d := range unit.Dropins {
			files = append(files, machine.File{Path: machine.UnitFolder + unit.Name + ".d/" + d.Name, Content: []byte(*d.Contents), Mode: 0o644})
		}
	}
	return files
}

// kubeadmDropin is what kubeadm's packages add to the kubelet's unit: it begins the
// kubelet with KUBELET_EXTRA_ARGS, which it reads from a file.
const kubeadmDropin = "10-kubeadm.conf"

// kubeletFlags are those that a kubelet of kubeadm's packages begins with. Theirs
// come with a file in which the variable is empty. That wins over Environment= in
// any drop-in; only a file that a later drop-in names wins over it.
func kubeletFlags(config types.Config, files []machine.File) ([]string, error) {
	for _, unit := range config.Systemd.Units {
		for _, d := range unit.Dropins {
			if unit.Name != "kubelet.service" || d.Name < kubeadmDropin {
				continue
			}
			for _, file := range files {
				_, after, found := strings.Cut("\n"+string(file.Content), "\nKUBELET_EXTRA_ARGS=")
				if flags, _, _ := strings.Cut(after, "\n"); found && strings.Contains(*d.Contents, "\nEnvironmentFile="+file.Path+"\n") {
					return strings.Fields(flags), nil
				}
			}
		}
	}
	return nil, errors.New("no file for kubelet.service has KUBELET_EXTRA_ARGS")
}

func number(value *int) int {
	if value == nil {
		return 0
	}
	return *value
}
