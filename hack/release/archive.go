package main

import (
	"archive/tar"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// file is one of an archive.
type file struct {
	name    string
	content []byte
	mode    int64
	// link makes it a symbolic link to that name.
	link string
}

// archive writes a .tar.gz in which everything is in one folder.
func (r *release) archive(name, folder string, files []file) (err error) {
	out, err := os.Create(filepath.Join(r.out, name))
	if err != nil {
		return err
	}
	zip := gzip.NewWriter(out)
	archive := tar.NewWriter(zip)
	defer func() { err = errors.Join(err, archive.Close(), zip.Close(), out.Close()) }()
	slices.SortFunc(files, func(a, b file) int { return strings.Compare(a.name, b.name) })
	for _, f := range files {
		header := &tar.Header{Typeflag: tar.TypeReg, Name: folder + "/" + f.name, Mode: f.mode, Size: int64(len(f.content)), ModTime: r.made}
		if f.link != "" {
			header.Typeflag, header.Linkname = tar.TypeSymlink, f.link
		}
		if err := archive.WriteHeader(header); err != nil {
			return err
		}
		if _, err := archive.Write(f.content); err != nil {
			return err
		}
	}
	r.wrote(name)
	return nil
}

// checksumsName is a file for sha256sum -c.
const checksumsName = "SHA256SUMS"

// checksums writes those of the release's files.
func (r *release) checksums() error {
	var lines strings.Builder
	for _, name := range slices.Sorted(slices.Values(r.files)) {
		content, err := os.ReadFile(filepath.Join(r.out, name))
		if err != nil {
			return err
		}
		fmt.Fprintf(&lines, "%x  %s\n", sha256.Sum256(content), name)
	}
	return os.WriteFile(filepath.Join(r.out, checksumsName), []byte(lines.String()), 0o644)
}

// removeReleased removes the release that a folder has from before, and nothing else.
func removeReleased(folder string) error {
	lines, err := os.ReadFile(filepath.Join(folder, checksumsName))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	for line := range strings.Lines(string(lines)) {
		_, name, _ := strings.Cut(strings.TrimSpace(line), "  ")
		if err := os.Remove(filepath.Join(folder, filepath.Base(name))); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return err
}
