// Package kuberouter is the real kube-router on the nodes of a lab, as an engine for NetworkPolicy
// only: it neither routes nor serves Services.
package kuberouter

import (
	"context"
	_ "embed" // the build module and the manifest
	"os/exec"
	"path/filepath"
	"runtime"

	"underlay/hack/oci"
	"underlay/test/internal/pinned"
)

var (
	//go:embed build/kube-router.mod
	mod []byte
	//go:embed build/kube-router.sum
	sum []byte
)

// Manifest deploys the DaemonSet kube-system/kube-router.
//
//go:embed kube-router.yaml
var Manifest string

// Lacks lists what this computer lacks to run kube-router, which calls the programs of its node.
func Lacks() []string {
	if _, err := exec.LookPath("ipset"); err != nil {
		return []string{"the program ipset (on Debian and Ubuntu: apt-get install ipset)"}
	}
	return nil
}

// Archive is kube-router's image in a folder.
func Archive(dir string) string { return filepath.Join(dir, "kube-router.tar") }

// BuildImage writes the image to a folder. It needs the network for what is not in the caches yet.
func BuildImage(ctx context.Context, dir string, say func(string)) error {
	module := pinned.Module{Name: "kube-router", Mod: mod, Sum: sum}
	binary, err := module.Build(ctx, "github.com/cloudnativelabs/kube-router/v2/cmd/kube-router", "", say)
	if err != nil {
		return err
	}
	return oci.Image{
		Ref: "underlay.test/kube-router:pinned", Entrypoint: []string{"/kube-router"}, Architecture: runtime.GOARCH,
		Files: []oci.File{{Path: "/kube-router", Source: binary, Mode: 0o755}},
	}.WriteFile(Archive(dir))
}
