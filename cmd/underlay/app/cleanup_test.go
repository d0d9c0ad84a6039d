package app

import (
	"errors"
	"net/netip"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"underlay/cli/commands/cleanup"
	"underlay/cli/connect"
	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

func TestCleanup_FlagsReachOptions(t *testing.T) {
	for args, want := range map[string]cleanup.Options{
		"--cloud-config c --cluster-id " + blue.UID + " --cluster-cidr 10.244.0.9/16 --router r --keep-floating-ips -o json": {
			Target: connect.Options{CloudConfig: "c"}, ClusterID: blue.UID, CIDRs: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")},
			Router: "r", KeepAddresses: true, JSON: true,
		},
		"--cluster-name blue --by-name --volume-cluster v": {ClusterName: "blue", ByName: true, VolumeCluster: "v"},
		"--volume-cluster v --delete-volumes":              {VolumeCluster: "v", DeleteVolumes: true},
		"--volume-cluster v --delete-backups":              {VolumeCluster: "v", DeleteBackups: true},
		"--keep-backups":                                   {KeepBackups: true},
		"--stray-ports":                                    {StrayPorts: true},
		"--force":                                          {Force: true},
		"-y":                                               {Yes: true},
		"--orphans --kubeconfig k --context x --os-cloud o --controller-manager a/b": {
			Orphans: true, Target: connect.Options{Kubeconfig: "k", Context: "x", OSCloud: "o", Manager: "a/b"},
		},
	} {
		o := &cleanupOptions{}
		if err := errors.Join(o.command().ParseFlags(strings.Fields(args)), o.check()); err != nil {
			t.Fatal(err)
		}
		want.Timeout = time.Hour
		if !reflect.DeepEqual(o.Options, want) {
			t.Errorf("%s: got %+v, want %+v", args, o.Options, want)
		}
	}
}

func TestCleanup_RemovesOnlyWithYes(t *testing.T) {
	w := tooltest.NewLiving(t)
	w.Service(w.Stack, blue, "web")
	args := []string{"cleanup", "--cloud-config", w.Conf, "--cluster-id", blue.UID}
	if code, out := run(t, append(args, "-o", "json")...); code != 2 || len(w.BalancerNames()) != 1 {
		t.Errorf("got exit code %d and\n%s", code, out)
	}
	if code, out := run(t, append(args, "--yes")...); code != 0 || len(w.BalancerNames()) != 0 {
		t.Errorf("with --yes: got exit code %d and\n%s", code, out)
	}
}

func TestCleanup_InvalidFlags(t *testing.T) {
	w := tooltest.NewTenant(t, simulator.Options{})
	for _, args := range [][]string{
		{"--by-name"}, {"--router", "r"}, {"--cluster-cidr", "10.244.0.0"}, {"--cluster-cidr", "0.0.0.0/0"}, {"-o", "yaml"}, {"--nonsense"}, {"--timeout", "0s"}, {"--cluster-id", "blue"}, {"--orphans"},
		{"--orphans", "--kubeconfig", "k", "--cluster-cidr", "10.244.0.0/16"},
	} {
		if code, out := run(t, append([]string{"cleanup", "--cloud-config", w.Conf}, args...)...); code != 2 || !strings.Contains(out, "Error: ") {
			t.Errorf("%v: got exit code %d and\n%s", args, code, out)
		}
	}
	if code, _ := run(t, "cleanup", "--cluster-id", blue.UID, "--cloud-config", "/nowhere/cloud.conf"); code != 1 {
		t.Errorf("no such cloud.conf: got exit code %d, want 1", code)
	}
}

// The command that status prints removes the orphans of the same cluster.
func TestCleanup_AsStatusSuggests(t *testing.T) {
	w, _ := tooltest.WithOrphans(t)
	w.DeployOld(w.ConfText())
	kubeconfig := serveKubeconfig(t, w)
	_, shown := run(t, "status", "--kubeconfig", kubeconfig, "--context", "prod")
	suggested := regexp.MustCompile(`underlay (cleanup .*)`).FindStringSubmatch(strings.ReplaceAll(shown, "\\\n", ""))
	if suggested == nil {
		t.Fatalf("no command in\n%s", shown)
	}
	if code, out := run(t, append(strings.Fields(suggested[1]), "--yes")...); code != 0 || len(w.BalancerNames()) != 2 {
		t.Errorf("%s: got exit code %d and\n%s", suggested[0], code, out)
	}
}
