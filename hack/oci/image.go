// Package oci builds container images without a container engine, and writes them to archives or pushes them to a
// registry. Releases, make image, make push and the real nodes of the tests all get their images here. The same input
// gives the same bytes.
package oci

import (
	"archive/tar"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// Image is one layer of files, and how to run it.
type Image struct {
	// Ref is the full name with registry and tag, as manifests name it.
	Ref   string
	Files []File
	// Entrypoint and Cmd are those of the image's configuration.
	Entrypoint, Cmd []string
	// User is "uid" or "uid:gid"; "" is root.
	User string
	// Architecture is a GOARCH.
	Architecture string
}

// File is one file of an image.
type File struct {
	// Path is the path in the image. Its directories are created.
	Path string
	// Source is the file on this machine with the content. Without one, Content has it.
	Source  string
	Content []byte
	// Mode has os.ModeDir for an empty directory.
	Mode os.FileMode
}

// name is the path as the layer has it.
func (f File) name() string { return strings.TrimPrefix(path.Clean("/"+f.Path), "/") }

func (f File) tarMode() int64 {
	if f.Mode&os.ModeSticky != 0 {
		return int64(f.Mode.Perm()) | 0o1000
	}
	return int64(f.Mode.Perm())
}

// Unpack writes the files of the image into a folder, as a container runtime would. Programs are links to their
// sources where that is possible, so nothing may write to them.
func (i Image) Unpack(root string) error {
	for _, file := range i.Files {
		if err := file.unpack(filepath.Join(root, file.name())); err != nil {
			return fmt.Errorf("unpack %s: %w", file.Path, err)
		}
	}
	return nil
}

func (f File) unpack(target string) error {
	if f.Mode.IsDir() {
		return errors.Join(os.MkdirAll(target, 0o755), os.Chmod(target, f.Mode))
	}
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	if f.Source == "" {
		return os.WriteFile(target, f.Content, f.Mode)
	}
	source, err := os.Lstat(f.Source)
	if isProgram := f.Mode&0o111 != 0; isProgram && err == nil && source.Mode() == f.Mode && os.Link(f.Source, target) == nil {
		return nil
	}
	content, err := os.ReadFile(f.Source)
	if err != nil {
		return err
	}
	return os.WriteFile(target, content, f.Mode)
}

// SearchPath is where the programs of an image find each other.
const SearchPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// assemble returns the only image, or an index of the images of several architectures.
func assemble(images []Image) (mutate.Appendable, error) {
	var index v1.ImageIndex = empty.Index
	for _, i := range images {
		image, err := i.build()
		if err != nil {
			return nil, fmt.Errorf("build image %s: %w", i.Ref, err)
		}
		if len(images) == 1 {
			return image, nil
		}
		platform := &v1.Platform{OS: "linux", Architecture: i.Architecture}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: platform}})
	}
	if source := sourceOf(images[0].Ref); source != nil {
		index, _ = mutate.Annotations(index, source).(v1.ImageIndex) // it returns the kind that it is given
	}
	return index, nil
}

var inGitHubRepository = regexp.MustCompile(`^ghcr\.io/([^/]+/[^/]+)/`)

// sourceOf returns the label that links ghcr.io/OWNER/REPOSITORY/NAME to its repository, and nil for other names. Without
// it, the repository's workflow may not write to a package that was first pushed by hand.
func sourceOf(ref string) map[string]string {
	found := inGitHubRepository.FindStringSubmatch(ref)
	if found == nil {
		return nil
	}
	return map[string]string{"org.opencontainers.image.source": "https://github.com/" + found[1]}
}

func (i Image) build() (v1.Image, error) {
	var files bytes.Buffer
	if err := writeTar(&files, i.Files); err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(files.Bytes())), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	base, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: i.Architecture, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{User: i.User, Entrypoint: i.Entrypoint, Cmd: i.Cmd, Env: []string{SearchPath}, Labels: sourceOf(i.Ref)},
	})
	if err != nil {
		return nil, err
	}
	return mutate.AppendLayers(mutate.ConfigMediaType(mutate.MediaType(base, types.OCIManifestSchema1), types.OCIConfigJSON), layer)
}

// writeTar writes the files in the order of their names, each after its folders, without times or owners.
func writeTar(w io.Writer, files []File) error {
	archive := tar.NewWriter(w)
	written := map[string]bool{}
	for _, file := range slices.SortedFunc(slices.Values(files), func(a, b File) int { return cmp.Compare(a.name(), b.name()) }) {
		name := file.name()
		for i, c := range name {
			if folder := name[:i+1]; c == '/' && !written[folder] {
				written[folder] = true
				if err := archive.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: folder, Mode: 0o755}); err != nil {
					return err
				}
			}
		}
		if file.Mode.IsDir() {
			written[name+"/"] = true
			if err := archive.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: name + "/", Mode: file.tarMode()}); err != nil {
				return err
			}
			continue
		}
		if file.Source != "" {
			var err error
			if file.Content, err = os.ReadFile(file.Source); err != nil {
				return err
			}
		}
		if err := archive.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: file.tarMode(), Size: int64(len(file.Content))}); err != nil {
			return err
		}
		if _, err := archive.Write(file.Content); err != nil {
			return err
		}
	}
	return archive.Close()
}
