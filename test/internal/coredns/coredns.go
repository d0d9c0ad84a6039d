// Package coredns is the real CoreDNS for the nodes of a lab, built from its source.
package coredns

import (
	"context"
	_ "embed" // the build module and the manifest
	"path/filepath"
	"runtime"

	"underlay/hack/oci"
	"underlay/test/internal/pinned"
)

var (
	//go:embed build/coredns.mod
	mod []byte
	//go:embed build/coredns.sum
	sum []byte
	//go:embed build/main.go.txt
	source []byte
)

// Manifest deploys the image of BuildImage behind the Service kube-dns, for a lab with Options.CoreDNS.
//
//go:embed coredns.yaml
var Manifest []byte

// Archive is the image in a folder.
func Archive(dir string) string { return filepath.Join(dir, "coredns.tar") }

// BuildImage makes the image in a folder. It needs the network for what is not in the caches yet.
func BuildImage(ctx context.Context, dir string, say func(string)) error {
	binary, err := pinned.Module{Name: "coredns", Mod: mod, Sum: sum, Main: source}.Build(ctx, "underlay.test/coredns", "", say)
	if err != nil {
		return err
	}
	return oci.Image{
		Ref: "underlay.test/coredns:1", Entrypoint: []string{"/coredns"}, Architecture: runtime.GOARCH,
		Files: []oci.File{{Path: "/coredns", Source: binary, Mode: 0o755}},
	}.WriteFile(Archive(dir))
}
