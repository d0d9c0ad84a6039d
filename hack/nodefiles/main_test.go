package main

import (
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	ignition "github.com/coreos/ignition/v2/config/v3_4"
	"github.com/coreos/ignition/v2/config/v3_4/types"
	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"underlay/internal/testing/skip"
)

const manifests = "../../manifests"

// nodes are the files for whole nodes; credentials are what may come beside them.
var (
	nodes       = []string{"control-plane", "worker"}
	credentials = "cloud-conf"
)

func file(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(manifests, "node", name))
	if err != nil {
		t.Fatal(err)
	}
	return content
}

// parse reads an Ignition configuration as Flatcar's first boot does.
func parse(t *testing.T, name string) types.Config {
	t.Helper()
	config, report, err := ignition.Parse(file(t, name+".ign"))
	if err != nil {
		t.Fatalf("%s: %v\n%s", name, err, report.String())
	}
	if len(report.Entries) > 0 {
		t.Errorf("%s: %s", name, report.String())
	}
	return config
}

func TestNodeFiles_UpToDate(t *testing.T) {
	if err := run(manifests, true); err != nil {
		t.Error(err)
	}
}

func TestStaticPod_UpToDate(t *testing.T) {
	if err := copyStaticPod("../..", true); err != nil {
		t.Error(err)
	}
}

func TestNodeFiles_EditKept(t *testing.T) {
	const edit = "# other ranges"
	dir := t.TempDir()
	err := errors.Join(
		os.Mkdir(filepath.Join(dir, "node"), 0o755),
		os.WriteFile(filepath.Join(dir, "node/worker.bu"), file(t, "worker.bu"), 0o644),
		os.WriteFile(filepath.Join(dir, "node/masquerade.nft"), []byte(edit), 0o644),
		run(dir, false),
	)
	if err != nil {
		t.Fatal(err)
	}
	written, err := os.ReadFile(filepath.Join(dir, "node/worker.cloud-config"))
	if !strings.Contains(string(written), edit) {
		t.Errorf("the user data lacks the edit: %v\n%s", err, written)
	}
	if err := run(dir, true); err == nil || !strings.Contains(err.Error(), "masquerade.nft differs") {
		t.Errorf("got %v, want the check to name the file", err)
	}
}

func TestIgnition_Valid(t *testing.T) {
	for _, name := range nodes {
		if config := parse(t, name); len(config.Storage.Files) < 4 || len(config.Systemd.Units) < 3 {
			t.Errorf("%s: %d files, %d units", name, len(config.Storage.Files), len(config.Systemd.Units))
		}
	}
}

// Users pass these files to Terraform's templatefile.
func TestCloudInit_NoTerraformSyntax(t *testing.T) {
	for _, name := range nodes {
		for _, opening := range []string{"${", "%{"} {
			if strings.Contains(string(file(t, name+".cloud-config")), opening) {
				t.Errorf("%s has %s", name, opening)
			}
		}
	}
}

func TestCloudInit_Valid(t *testing.T) {
	skip.Program(t, "cloud-init", "cloud-init", "cloud-init")
	for _, name := range append(nodes, credentials) {
		out, err := exec.CommandContext(t.Context(), "cloud-init", "schema", "--config-file", filepath.Join(manifests, "node", name+".cloud-config")).CombinedOutput()
		if err != nil || !strings.Contains(string(out), "Valid") {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
}

// mergeLikeCloudInit is what cloud-init does with the parts of an archive
// (cloudinit/handlers/cloud_config.py).
const mergeLikeCloudInit = `
import importlib.util, sys, yaml
from cloudinit import mergers
whole = {}
for path in sys.argv[1:]:
    part = yaml.safe_load(open(path))
    whole = mergers.construct(mergers.dict_extract_mergers(part)).merge(whole, part)
print(len(whole["write_files"]), len(whole["runcmd"]))`

// TestPartsAddUp: the file with the credentials comes beside the node's own.
func TestPartsAddUp(t *testing.T) {
	skip.Program(t, "cloud-init", "cloud-init", "cloud-init")
	merged := func(names ...string) (files, commands int) {
		args := []string{"-c", mergeLikeCloudInit}
		for _, name := range names {
			args = append(args, filepath.Join(manifests, "node", name+".cloud-config"))
		}
		out, err := exec.CommandContext(t.Context(), "/usr/bin/python3", args...).Output()
		if _, scanned := fmt.Sscan(string(out), &files, &commands); err != nil || scanned != nil {
			t.Fatalf("%v: %v, %s", names, err, out)
		}
		return files, commands
	}
	files, commands := merged("control-plane")
	moreFiles, moreCommands := merged(credentials)
	for _, order := range [][]string{{"control-plane", credentials}, {credentials, "control-plane"}} {
		if f, c := merged(order...); f != files+moreFiles || c != commands+moreCommands {
			t.Errorf("%v: got %d files and %d commands, want %d and %d", order, f, c, files+moreFiles, commands+moreCommands)
		}
	}
}

// TestNodeFiles_FormatsAgree compares what the two forms write, path by path.
func TestNodeFiles_FormatsAgree(t *testing.T) {
	for _, name := range append(nodes, credentials) {
		want := map[string]string{}
		config := parse(t, name)
		for _, f := range config.Storage.Files {
			want[f.Path] = content(t, f)
		}
		for _, unit := range config.Systemd.Units {
			if unit.Contents != nil {
				want["/etc/systemd/system/"+unit.Name] = *unit.Contents
			}
			for _, d := range unit.Dropins {
				want["/etc/systemd/system/"+unit.Name+".d/"+d.Name] = *d.Contents
			}
		}
		var cloudConfig struct {
			WriteFiles []struct{ Path, Content, Permissions string } `json:"write_files"`
		}
		if err := yaml.Unmarshal(file(t, name+".cloud-config"), &cloudConfig); err != nil {
			t.Fatal(err)
		}
		got := map[string]string{}
		for _, f := range cloudConfig.WriteFiles {
			got[f.Path] = f.Content
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-Ignition +cloud-init):\n%s", name, diff)
		}
	}
}

func content(t *testing.T, f types.File) string {
	t.Helper()
	encoded, found := strings.CutPrefix(*f.Contents.Source, "data:;base64,")
	text, err := base64.StdEncoding.DecodeString(encoded)
	if !found || err != nil {
		t.Fatalf("%s: %s (%v)", f.Path, *f.Contents.Source, err)
	}
	return string(text)
}

// TestNodeFiles_NoCredentials: the metadata service tells it to every pod. Only the
// control plane has the folder for them, closed to all but the static pod's user.
func TestNodeFiles_NoCredentials(t *testing.T) {
	const folder, uid = "/etc/kubernetes/openstack-cloud-controller-manager", 65532
	for _, name := range nodes {
		config := parse(t, name)
		for _, f := range config.Storage.Files {
			if strings.HasPrefix(f.Path, folder) || strings.Contains(content(t, f), "auth-url") {
				t.Errorf("%s has credentials: %s", name, f.Path)
			}
			if name == "worker" && strings.Contains(f.Path, "cloud-controller-manager") {
				t.Errorf("a worker has %s", f.Path)
			}
		}
		for _, d := range config.Storage.Directories {
			if name == "worker" || d.Path != folder || *d.Mode != 0o700 || *d.User.ID != uid || *d.Group.ID != uid {
				t.Errorf("%s: %s, mode %o of %d:%d", name, d.Path, *d.Mode, *d.User.ID, *d.Group.ID)
			}
		}
	}
	if len(parse(t, "control-plane").Storage.Directories) != 1 {
		t.Error("a control-plane node has no folder for credentials")
	}
}

// TestCredentials_SeparateFile: who has them in user data all the same chose to, and
// nobody but the static pod's user reads the file.
func TestCredentials_SeparateFile(t *testing.T) {
	config := parse(t, credentials)
	if len(config.Storage.Files) != 1 {
		t.Fatalf("got %d files, want cloud.conf alone", len(config.Storage.Files))
	}
	f := config.Storage.Files[0]
	if *f.Mode != 0o600 || *f.User.ID != 65532 || !strings.HasSuffix(f.Path, "/cloud.conf") || !strings.Contains(content(t, f), "auth-url") {
		t.Errorf("%s, mode %o of %d", f.Path, *f.Mode, *f.User.ID)
	}
	if config.Storage.Directories[0].Path != parse(t, "control-plane").Storage.Directories[0].Path {
		t.Errorf("the static pod does not look into %s", config.Storage.Directories[0].Path)
	}
}

func TestNodeFiles_Owners(t *testing.T) {
	dir := t.TempDir()
	source := filepath.Join(dir, "node", "x.bu")
	text := "variant: flatcar\nversion: 1.1.0\nstorage:\n" +
		"  directories: [{path: /a, mode: 0700, user: {id: 7}, group: {id: 8}}]\n" +
		"  files: [{path: /a/b, mode: 0600, user: {id: 7}, group: {id: 8}, contents: {local: node/x.bu}}]\n"
	if err := errors.Join(os.Mkdir(filepath.Dir(source), 0o755), os.WriteFile(source, []byte(text), 0o644), run(dir, false)); err != nil {
		t.Fatal(err)
	}
	written, err := os.ReadFile(filepath.Join(dir, "node", "x.cloud-config"))
	if err != nil {
		t.Fatal(err)
	}
	var config struct {
		Commands []string `json:"runcmd"`
	}
	if err := yaml.Unmarshal(written, &config); err != nil {
		t.Fatal(err)
	}
	want := []string{"install -d -m 0700 -o 7 -g 8 /a", "chown 7:8 /a/b"}
	if diff := cmp.Diff(want, config.Commands[:2]); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestNodeFiles_UnknownFieldRefused(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "node"), 0o755); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		"variant: flatcar\nversion: 1.1.0\npasswd: {}\n": "passwd",
		"variant: fcos\nversion: 1.5.0\n":                "only flatcar",
		"variant: flatcar\nversion: 1.1.0\nstorage: {files: [{path: /a, contents: {local: node/no-such}}]}\n": "no-such",
	} {
		if err := os.WriteFile(filepath.Join(dir, "node", "x.bu"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := run(dir, false); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error about %s", text, err, want)
		}
	}
	if err := run(t.TempDir(), false); err == nil {
		t.Error("no Butane file: no error")
	}
}

func TestNodeFiles_StaleDetected(t *testing.T) {
	name := filepath.Join(t.TempDir(), "worker.ign")
	if err := put(name, []byte("new"), true); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("missing: got %v", err)
	}
	if err := put(name, []byte("old"), false); err != nil {
		t.Fatal(err)
	}
	if err := put(name, []byte("new"), true); err == nil || !strings.Contains(err.Error(), "make generate") {
		t.Errorf("got %v, want what to do", err)
	}
}
