//go:build linux

package servers_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"
)

// The script runs with stand-ins for ssh, kubectl and underlay. The control plane was replaced twice, and init repeated.
func TestScript_CleansUpEveryCluster(t *testing.T) {
	const remove = "cleanup --cloud-config cloud.conf --yes --cluster-id "
	const byName = " --volume-cluster shop --delete-volumes"
	const all = " --delete-volumes --delete-backups"
	for variable, want := range map[string][]string{
		"DELETE_VOLUMES=": {remove + "3", remove + "2", remove + "1"},
		"DELETE_VOLUMES=yes": {
			remove + "3", remove + "3 --delete-volumes", remove + "2", remove + "2 --delete-volumes", remove + "1", remove + "1 --delete-volumes",
		},
		"DELETE_BACKUPS=yes": {
			remove + "3", remove + "3 --delete-backups", remove + "2", remove + "2 --delete-backups", remove + "1", remove + "1 --delete-backups",
		},
		"DELETE_VOLUMES=yes DELETE_BACKUPS=yes": {remove + "3", remove + "3" + all, remove + "2", remove + "2" + all, remove + "1", remove + "1" + all},
		"DELETE_VOLUMES=yes NAME=shop": {
			remove + "3", remove + "3 --delete-volumes", remove + "3" + byName,
			remove + "2", remove + "2 --delete-volumes", remove + "2" + byName,
			remove + "1", remove + "1 --delete-volumes", remove + "1" + byName,
		},
	} {
		dir := t.TempDir()
		copyExample(t, dir)
		for name, script := range map[string]string{
			"ssh":      "true",
			"kubectl":  `printf %s "$CLUSTER"`,
			"underlay": `echo "$*" >>calls; case $* in *--delete-volumes) exit 2 ;; esac`,
		} {
			must(t, os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o755))
		}
		cmd := exec.CommandContext(t.Context(), "sh", "-ec", `
			for cluster in 1 2 2 3; do CLUSTER=$cluster sh cluster.sh init; done
			sh cluster.sh cleanup
			sh cluster.sh cleanup`)
		cmd.Dir, cmd.Env = dir, []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "API=api", "API_ID=id", "SSH_KEY=key", "SSH_USER=user", "REPOSITORY=packages", "ON_LINK=false"}
		cmd.Env = append(cmd.Env, strings.Fields(variable)...)
		run(t, cmd)
		calls, err := os.ReadFile(filepath.Join(dir, "calls"))
		must(t, err)
		if diff := cmp.Diff(want, strings.Split(strings.TrimSpace(string(calls)), "\n")); diff != "" {
			t.Errorf("%s (-want +got):\n%s", variable, diff)
		}
	}
}

func TestKubeadmConfig_AllowsSwap(t *testing.T) {
	text, err := os.ReadFile("../../examples/terraform/kubeadm.yaml")
	must(t, err)
	documents := strings.Split(string(text), "\n---\n")
	var last struct {
		Kind       string
		FailSwapOn *bool
	}
	must(t, yaml.Unmarshal([]byte(documents[len(documents)-1]), &last))
	if last.Kind != "KubeletConfiguration" || last.FailSwapOn == nil || *last.FailSwapOn {
		t.Errorf("the last document is %+v, want a KubeletConfiguration with failSwapOn: false", last)
	}
}
