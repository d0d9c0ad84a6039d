package cleanup

import (
	"bytes"
	"errors"
	"net/netip"
	"os"
	"testing"
	"time"

	"underlay/cli/connect"
	"underlay/cli/report"
	"underlay/internal/testing/kubetest"
	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

func TestMain(m *testing.M) {
	kubetest.HideKubeconfig()
	os.Exit(m.Run())
}

var podCIDRs = []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}

var blue, green = tooltest.Blue, tooltest.Green

// tenant and living are the shared fixtures, with methods that run a clean-up.
type (
	tenant struct{ *tooltest.Tenant }
	living struct{ *tooltest.Living }
)

func newTenant(t *testing.T, options simulator.Options) *tenant {
	return &tenant{tooltest.NewTenant(t, options)}
}

func newBubbleTenant(t *testing.T, options simulator.Options) *tenant {
	return &tenant{tooltest.NewBubbleTenant(t, options)}
}

func newLiving(t *testing.T) *living { return &living{tooltest.NewLiving(t)} }

func newBubbleLiving(t *testing.T) *living { return &living{tooltest.NewBubbleLiving(t)} }

func withOrphans(t *testing.T) (*living, simulator.LoadBalancerState) {
	w := newBubbleLiving(t)
	return w, w.AddOrphans()
}

func (w *living) project() *tenant { return &tenant{w.Tenant} }

// cleanup runs as a script does. The output ends with the error, if that has a text.
func (w *tenant) cleanup(o Options) (code int, out string) {
	w.T.Helper()
	o.Target.CloudConfig, o.Target.Transport, o.Timeout = w.Conf, w.Transport, time.Hour
	var printed bytes.Buffer
	err := Run(w.T.Context(), o, &printed)
	if exit := (*report.ExitError)(nil); err != nil && (!errors.As(err, &exit) || exit.Err != nil) {
		report.PrintError(&printed, err)
	}
	return report.ExitCode(err), printed.String()
}

// cleanupWithKubeconfig removes without asking while kubectl would use the cluster.
func (w *living) cleanupWithKubeconfig(o Options) (code int, out string) {
	w.T.Helper()
	o.Yes, o.Target.Dial = true, w.Target().Dial
	return w.project().cleanup(o)
}

// named is the cluster as --kubeconfig names it.
func (w *living) named() connect.Options {
	return connect.Options{CloudConfig: w.Conf, Kubeconfig: "the test's own", Dial: w.Target().Dial, Transport: w.Transport}
}

// removeOrphans runs `cleanup --orphans --yes`.
func (w *living) removeOrphans(change ...func(*Options)) (code int, out string) {
	w.T.Helper()
	o := Options{Target: w.named(), Orphans: true, Yes: true}
	for _, c := range change {
		c(&o)
	}
	return w.project().cleanup(o)
}
