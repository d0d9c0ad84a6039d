// Package release_test makes a release for this machine and uses it as its user does.
package release_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"underlay/hack/oci/debiantest"
	"underlay/internal/testing/skip"
	tree "underlay/internal/version"
	"underlay/test/internal/helm"
)

const version = tree.Release

// TestARelease goes the way of a user: checksums, archive, programs, completions, images.
func TestARelease(t *testing.T) {
	out := runMake(t, "release", "REGISTRY=registry.test/team")
	t.Run("its checksums verify", func(t *testing.T) {
		if output := run(t, out, "sha256sum", "--check", "--strict", "SHA256SUMS"); strings.Count(output, ": OK") < 4 {
			t.Errorf("got %s", output)
		}
	})
	name := "underlay-" + version + "-linux-" + runtime.GOARCH
	home := t.TempDir() // outside of the source tree
	run(t, home, "tar", "-xzf", filepath.Join(out, name+".tar.gz"))
	unpacked := filepath.Join(home, name)
	for command, want := range map[string]string{
		"./underlay --version": version, "./openstack-cloud-controller-manager --version": version,
		"./cinder-csi-plugin --version": version, "./kubectl-underlay --version": version,
	} {
		t.Run(command, func(t *testing.T) {
			if output := run(t, unpacked, "bash", "-c", command); !strings.Contains(output, want) {
				t.Errorf("got %s", output)
			}
		})
	}
	t.Run("it has the access rules and the StorageClasses", func(t *testing.T) {
		for _, name := range []string{"manifests/examples/access-rules.json", "manifests/examples/access-rules-csi.json", "manifests/csi/storage-classes.yaml"} {
			if read(t, filepath.Join(unpacked, name)) != read(t, "../../../"+name) {
				t.Errorf("%s differs from that of the source tree", name)
			}
		}
	})
	t.Run("bash completes", func(t *testing.T) {
		// What bash calls for `underlay con` and Tab, with nothing else installed.
		output := run(t, unpacked, "bash", "--norc", "-ec", `PATH=$PWD:$PATH; . completions/underlay.bash
			_get_comp_words_by_ref() { cur=con prev=underlay words=(underlay con) cword=1; }
			compopt() { :; }
			COMP_WORDS=(underlay con) COMP_CWORD=1 COMP_TYPE=9
			__start_underlay; echo "${COMPREPLY[@]}"`)
		if !strings.Contains(output, "config") {
			t.Errorf("got %q", output)
		}
	})
	for _, shell := range []string{"zsh", "fish"} {
		file := map[string]string{"zsh": "completions/_underlay", "fish": "completions/underlay.fish"}[shell]
		t.Run(shell+" has completions", func(t *testing.T) {
			if text := read(t, filepath.Join(unpacked, file)); !strings.Contains(text, "underlay") {
				t.Errorf("got %q", text)
			}
			if _, err := exec.LookPath(shell); err == nil {
				run(t, unpacked, shell, "-n", file)
			}
		})
	}
	t.Run("its images are well-formed", func(t *testing.T) {
		for _, image := range []string{"openstack-cloud-controller-manager", "cinder-csi-plugin"} {
			for _, suffix := range []string{"-image.tar", "-image-linux-" + runtime.GOARCH + ".tar"} {
				checkImage(t, filepath.Join(out, image+"-"+version+suffix), "registry.test/team/"+image+":"+version)
			}
		}
	})
	t.Run("helm takes its charts", func(t *testing.T) {
		for chart, image := range imageOfChart {
			archive := filepath.Join(out, chart+"-"+strings.TrimPrefix(version, "v")+".tgz")
			// As Argo CD renders it, with the image that values for the other chart name.
			old := "image: {repository: registry.k8s.io/provider-os/" + image + ", tag: v1.33.0}"
			if image == "cinder-csi-plugin" {
				old = "csi: {plugin: {" + old + "}}"
			}
			for _, values := range []string{"", old} {
				manifest, err := helm.Template(t, helm.Release{Name: "released", Namespace: "kube-system", Chart: archive, Values: values}, "--api-versions=apps/v1/DaemonSet")
				if want := `image: "registry.test/team/` + image + ":" + version + `"`; err != nil || !strings.Contains(manifest, want) {
					t.Errorf("%s with %q lacks %s: %v", chart, values, want, err)
				}
			}
		}
	})
	t.Run("its notes are those of the version", func(t *testing.T) {
		if notes := read(t, filepath.Join(out, "RELEASE_NOTES.md")); !strings.HasPrefix(notes, "# Underlay "+version+"\n") || strings.Contains(notes, "## [") {
			t.Errorf("got %q", notes)
		}
	})
}

// runMake runs make release or make publish without VERSION, for this machine, and returns the folder of the release.
func runMake(t *testing.T, args ...string) string {
	t.Helper()
	skip.Lab(t)
	out := t.TempDir()
	flags := "-complete -out " + out + " -sources " + debiantest.Sources(t)
	cmd := exec.CommandContext(t.Context(), "make", append(args, "PLATFORMS=linux/"+runtime.GOARCH, "RELEASE_FLAGS="+flags)...)
	cmd.Dir = "../../.."
	// The caller may be a make with settings of its own, and test with cgo.
	cmd.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "VERSION=") }), "MAKEFLAGS=", "MAKEOVERRIDES=", "CGO_ENABLED=0")
	if text, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("make %s: %v\n%s", args[0], err, text)
	}
	return out
}

func run(t *testing.T, dir, name string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
	return string(out)
}

func read(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}
