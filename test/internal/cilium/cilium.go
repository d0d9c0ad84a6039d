//go:build linux

// Package cilium builds the real Cilium for the nodes of a lab: an image from its source, which its own Helm chart
// deploys.
package cilium

import (
	"context"
	_ "embed" // the build module and the values
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"underlay/test/internal/pinned"
)

// Version is that of the chart and the programs.
const Version = "1.20.6"

// Device is the end of Cilium's VXLAN tunnel on a node.
const Device = "cilium_vxlan"

const modulePath = "github.com/cilium/cilium"

var (
	//go:embed build/cilium.mod
	mod []byte
	//go:embed build/cilium.sum
	sum []byte

	// Values are the Helm values that adapt the chart to a lab.
	//go:embed values.yaml
	Values []byte
)

var module = pinned.Module{Name: "cilium", Mod: mod, Sum: sum}

// Lacks lists what this computer lacks to build the image.
func Lacks() []string {
	var lacks []string
	for _, tool := range tools {
		if _, err := exec.LookPath(tool.program); err != nil {
			lacks = append(lacks, fmt.Sprintf("the program %s (on Debian: apt-get install %s)", tool.program, tool.debian))
		}
	}
	return lacks
}

// Archive is the image in a folder.
func Archive(dir string) string { return filepath.Join(dir, "cilium.tar") }

// chartNote is a file in the folder that names the chart, since the module cannot be looked up without a network.
func chartNote(dir string) string { return filepath.Join(dir, "cilium-chart") }

// Chart returns the path of the chart that belongs to the image in a folder.
func Chart(dir string) (string, error) {
	path, err := os.ReadFile(chartNote(dir))
	return string(path), err
}

// Build writes the image to a folder. It needs the network for what is not in the caches yet.
func Build(ctx context.Context, dir string, say func(string)) error {
	source, err := module.Source(ctx, modulePath)
	if err != nil {
		return err
	}
	image, err := newImage(ctx, source, say)
	if err != nil {
		return err
	}
	if err := image.WriteFile(Archive(dir)); err != nil {
		return err
	}
	return os.WriteFile(chartNote(dir), []byte(filepath.Join(source, "install/kubernetes/cilium")), 0o644)
}
