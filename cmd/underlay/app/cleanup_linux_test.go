package app

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"underlay/internal/owner"
	"underlay/internal/testing/tooltest"
)

// runConfirmed runs a command line whose input is a terminal on which the user types yes.
func runConfirmed(t *testing.T, args []string) (string, error) {
	t.Helper()
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer keyboard.Close()
	number, err := unix.IoctlGetInt(int(keyboard.Fd()), unix.TIOCGPTN)
	if err := errors.Join(err, unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0)); err != nil {
		t.Fatal(err)
	}
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	fmt.Fprintln(keyboard, "yes")
	var out strings.Builder
	root := NewRootCommand()
	root.SetArgs(args)
	root.SetIn(terminal)
	root.SetOut(&out)
	err = root.ExecuteContext(t.Context())
	return out.String(), err
}

// Cluster API deletes the servers, but no Node or Service, and then removes the router's interface.
func TestCleanup_UnblocksClusterAPIDeletion(t *testing.T) {
	for refusal, hasBalancer := range map[string]bool{"RouterInterfaceInUseByRoute": false, "RouterInterfaceInUseByFloatingIP": true} {
		t.Run(refusal, func(t *testing.T) {
			w := tooltest.NewLiving(t)
			if hasBalancer {
				w.Serve()
			}
			neighbor := w.AddStack("green", "192.168.11.0/24", "10.244", 3)
			_, client := w.Client()
			for id, s := range map[string]*tooltest.Stack{blue.UID: w.Stack, tooltest.Green.UID: neighbor} {
				tag := owner.RouterTag{Cluster: id, Server: s.Servers[len(s.Servers)-1].ID}
				if err := client.AddRouterTag(t.Context(), s.Router, tag.String()); err != nil {
					t.Fatal(err)
				}
			}
			var neighborsBalancers []string
			if hasBalancer {
				neighborsBalancers = append(neighborsBalancers, w.Service(neighbor, tooltest.Green, "theirs").Name)
			}
			neighborState := func() []any {
				state := []any{w.Cloud.Router(neighbor.Router)}
				for _, server := range neighbor.Servers {
					state = append(state, w.Cloud.Port(server.PortIDs[0]))
				}
				return state
			}
			before := neighborState()

			w.Die(w.Stack)
			if err := w.Unstack(w.Stack)[0]; err == nil || !strings.Contains(err.Error(), refusal) {
				t.Fatalf("remove the interface before the cleanup: got %v", err)
			}
			_, list := run(t, "cleanup", "--cloud-config", w.Conf)
			commands := regexp.MustCompile(`underlay (cleanup .*)`).FindAllStringSubmatch(strings.ReplaceAll(list, "\\\n", ""), -1)
			if len(commands) != 1 {
				t.Fatalf("want one command, got\n%s", list)
			}
			runAsPrinted := func(when string) {
				if out, err := runConfirmed(t, strings.Fields(commands[0][1])); err != nil || strings.Contains(out, neighbor.Router) {
					t.Fatalf("%s: got %v and\n%s", when, err, out)
				}
			}
			runAsPrinted("first run")
			if err := errors.Join(w.Unstack(w.Stack)...); err != nil {
				t.Errorf("delete the network after the cleanup: %v", err)
			}
			runAsPrinted("second run")
			if diff := cmp.Diff(before, neighborState()); diff != "" {
				t.Errorf("the neighbor changed (-want +got):\n%s", diff)
			}
			if !slices.Equal(w.BalancerNames(), neighborsBalancers) || len(w.Cloud.FloatingIPs()) != len(neighborsBalancers) {
				t.Errorf("got load balancers %v and floating IPs %v", w.BalancerNames(), w.Cloud.FloatingIPs())
			}
		})
	}
}
