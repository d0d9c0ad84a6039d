package oci

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

// WriteFile writes the archive of the image, atomically.
func (i Image) WriteFile(name string) error { return WriteFile(name, i) }

// WriteFile writes, atomically, an archive for `ctr images import`, `podman load` and `skopeo copy oci-archive:`: an
// OCI image layout. Images of several architectures become one, with the name of the first. That of a single
// architecture is also one for `docker load`.
func WriteFile(name string, images ...Image) error {
	if err := writeFile(name, images); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

func writeFile(name string, images []Image) error {
	work, err := os.MkdirTemp(filepath.Dir(name), ".image-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(work) }()
	files, err := layoutFiles(filepath.Join(work, "layout"), images)
	if err != nil {
		return err
	}
	out, err := os.Create(filepath.Join(work, "archive"))
	if err != nil {
		return err
	}
	if err := errors.Join(writeTar(out, files), out.Close()); err != nil {
		return err
	}
	return os.Rename(out.Name(), name)
}

// layoutFiles writes the layout into a folder, and returns the files of the archive.
func layoutFiles(folder string, images []Image) ([]File, error) {
	top, err := assemble(images)
	if err != nil {
		return nil, err
	}
	// containerd takes the whole name from the first annotation, others from the second.
	ref := images[0].Ref
	named := v1.Descriptor{Annotations: map[string]string{"io.containerd.image.name": ref, "org.opencontainers.image.ref.name": ref}}
	if _, err := layout.Write(folder, mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: top, Descriptor: named})); err != nil {
		return nil, err
	}
	var files []File
	if image, single := top.(v1.Image); single {
		saved, err := dockerManifest(image, ref)
		if err != nil {
			return nil, err
		}
		files = append(files, File{Path: "manifest.json", Content: saved, Mode: 0o644})
	}
	err = fs.WalkDir(os.DirFS(folder), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, File{Path: name, Source: filepath.Join(folder, name), Mode: 0o644})
		}
		return err
	})
	return files, err
}

// dockerManifest returns the manifest.json of `docker save`, with the paths of the layout.
func dockerManifest(image v1.Image, ref string) ([]byte, error) {
	manifest, err := image.Manifest()
	if err != nil {
		return nil, err
	}
	blob := func(d v1.Descriptor) string { return "blobs/" + d.Digest.Algorithm + "/" + d.Digest.Hex }
	return json.Marshal(tarball.Manifest{{Config: blob(manifest.Config), RepoTags: []string{ref}, Layers: []string{blob(manifest.Layers[0])}}})
}
