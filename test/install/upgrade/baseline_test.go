// Package upgrade compares this build with the releases. It takes over a cluster from any release without a change of
// its traffic. What the latest release documents is still there, and a rollback to that release works.
package upgrade_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"underlay/internal/testing/releases"
	"underlay/internal/testing/skip"
)

// eachRelease runs a subtest for each release.
func eachRelease(t *testing.T, test func(t *testing.T, release releases.Release)) {
	t.Helper()
	for _, release := range releases.All() {
		t.Run(release.Version, func(t *testing.T) { test(t, release) })
	}
}

// archive reads files of a release, or folders with all that is in them, out of the repository's history.
func archive(t *testing.T, release releases.Release, paths ...string) *tar.Reader {
	t.Helper()
	skip.Lab(t)
	git := exec.CommandContext(t.Context(), "git", append([]string{"-C", "../../..", "archive", "--format=tar", release.Commit}, paths...)...)
	var said bytes.Buffer
	git.Stderr = &said
	out, err := git.Output()
	if err != nil {
		t.Fatalf("Release %s cannot be read from the history of this repository (%v): %s\n"+
			"These tests compare with it. In a shallow clone, run: git fetch --unshallow\n"+
			"In an unpacked archive there is no history: clone the repository instead.", release.Version, err, strings.TrimSpace(said.String()))
	}
	return tar.NewReader(bytes.NewReader(out))
}

// released writes files of a release below a folder.
func released(t *testing.T, release releases.Release, into string, paths ...string) {
	t.Helper()
	files := archive(t, release, paths...)
	for {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(into, filepath.FromSlash(header.Name))
		switch header.Typeflag {
		case tar.TypeDir:
			err = os.MkdirAll(path, 0o755)
		case tar.TypeReg:
			var content []byte
			if content, err = io.ReadAll(files); err == nil {
				err = errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, header.FileInfo().Mode().Perm()))
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
