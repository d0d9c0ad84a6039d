// Package upgrade holds this build to the releases: what they have documented is still there,
// and a cluster that one of them has served is taken over, and given back, without a change of its traffic.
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

	"underlay/internal/testing/skip"
)

// baseline is the commit that was released first. What it can, clusters rely on.
const baseline = "27f3a706c8c8551901e902d9b2ec67e0f82477d8"

// second is the commit that was released next.
const second = "0ab5aaf6fcd189ee4ea79a536b37705d757d9a8a"

// third is the commit of 0.2.0.
const third = "006ab963ee0e1df361a7c97863a76db7396da8a7"

// fourth is the commit of 0.3.0.
const fourth = "ebc20bb06dfbc5df7bd1066336a21d976f86325b"

// fifth is the commit of 0.4.0.
const fifth = "6c221a4fdd49146d2b59710a936c1b97a850a594"

// sixth is the commit of 0.5.0.
const sixth = "28dc150499e10cee48029fc85a8bedb5ca91af73"

// eachRelease runs a subtest for each released commit.
func eachRelease(t *testing.T, test func(t *testing.T, commit string)) {
	t.Helper()
	for _, commit := range []string{baseline, second, third, fourth, fifth, sixth} {
		t.Run(commit[:7], func(t *testing.T) { test(t, commit) })
	}
}

// archive reads files of a release, or folders with all that is in them, out of the repository's history.
func archive(t *testing.T, commit string, paths ...string) *tar.Reader {
	t.Helper()
	skip.Lab(t)
	git := exec.CommandContext(t.Context(), "git", append([]string{"-C", "../../..", "archive", "--format=tar", commit}, paths...)...)
	var said bytes.Buffer
	git.Stderr = &said
	out, err := git.Output()
	if err != nil {
		t.Fatalf("A release, commit %.7s, cannot be read from the history of this repository (%v): %s\n"+
			"These tests compare with it. In a shallow clone, run: git fetch --unshallow\n"+
			"In an unpacked archive there is no history: clone the repository instead.", commit, err, strings.TrimSpace(said.String()))
	}
	return tar.NewReader(bytes.NewReader(out))
}

// released writes files of a release below a folder.
func released(t *testing.T, commit, into string, paths ...string) {
	t.Helper()
	files := archive(t, commit, paths...)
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
