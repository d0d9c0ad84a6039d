package app

import (
	"bytes"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/spf13/cobra"

	simulator "underlay/sandbox/openstack"
	"underlay/sandbox/simulate"
)

func TestSimulate_BadFlags(t *testing.T) {
	for flag, value := range map[string]string{
		"--latency": "slow", "--servers": "1001", "--route-quota": "-1", "--rate-limit": "-1", "--token-ttl": "0s", "--name": "",
		"--seed": "full", "--max-routes": "0", "--fault": "503",
	} {
		out := &bytes.Buffer{}
		if code := Run(t.Context(), []string{"simulate", flag, value}, out, out); code != 2 || !strings.Contains(out.String(), flag) {
			t.Errorf("%s %q: got exit code %d, %s", flag, value, code, out)
		}
	}
}

func TestSimulate_OnTakenPort(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = taken.Close() }()
	out := &bytes.Buffer{}
	if code := Run(t.Context(), []string{"simulate", "--listen", taken.Addr().String()}, out, out); code != 1 ||
		!strings.Contains(out.String(), "--listen 127.0.0.1:0 takes any free port") {
		t.Errorf("got exit code %d, %s", code, out)
	}
}

// Without flags load balancers are busy for as long as those of a cloud in a process:
// whoever does not wait for them is refused, as everywhere.
func TestSimulate_DefaultPace(t *testing.T) {
	cmd := NewSimulateCommand()
	want := simulator.DefaultLoadBalancerPace()
	for flag, pace := range map[string]time.Duration{"load-balancer-create": want.Create, "load-balancer-update": want.Update} {
		got, err := cmd.Flags().GetDuration(flag)
		if err != nil || got != pace || got == 0 {
			t.Errorf("--%s: got %v (%v), want %v", flag, got, err, pace)
		}
	}
}

func TestSimulate_BadBalancerFlags(t *testing.T) {
	for _, tt := range []struct {
		args []string
		want string
	}{
		{[]string{"--octavia-version", "2.31"}, `--octavia-version: "2.31" is not one of 2.0 to 2.30`},
		{[]string{"--octavia-version", "30"}, `--octavia-version: "30" is not one of 2.0 to 2.30`},
		{[]string{"--load-balancer-create", "-1s"}, "--load-balancer-create and --load-balancer-update: must be 0 or more"},
	} {
		out := &bytes.Buffer{}
		if code := Run(t.Context(), append([]string{"simulate", "--listen", "127.0.0.1:0"}, tt.args...), out, out); code != 2 || !strings.Contains(out.String(), tt.want) {
			t.Errorf("%v: got exit code %d and %q, want 2 and %q", tt.args, code, out, tt.want)
		}
	}
}

func TestSimulate_FlagsReachOptions(t *testing.T) {
	got, cmd := simulate.Defaults(), &cobra.Command{}
	simulateFlags(cmd, &got)
	const args = "--write-config lab --volume-devices disks --region north --atomic-routes=false --traffic --load-balancer-update 7s"
	if err := cmd.ParseFlags(strings.Fields(args)); err != nil {
		t.Fatal(err)
	}
	want := simulate.Defaults()
	want.WriteConfig, want.VolumeDevices, want.Region = "lab", "disks", "north"
	want.AtomicRoutes, want.Traffic, want.BalancerUpdate = false, true, 7*time.Second
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
