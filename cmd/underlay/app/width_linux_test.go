package app

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/report"
	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

// onTerminal runs a command line on a terminal of 80 columns, and returns what it shows.
func onTerminal(t *testing.T, args ...string) string {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	defer screen.Close()
	must(unix.IoctlSetPointerInt(int(screen.Fd()), unix.TIOCSPTLCK, 0))
	must(unix.IoctlSetWinsize(int(screen.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: report.NarrowWidth}))
	number, err := unix.IoctlGetInt(int(screen.Fd()), unix.TIOCGPTN)
	must(err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	go func() {
		defer terminal.Close()
		Run(t.Context(), args, terminal, terminal)
	}()
	shown, _ := io.ReadAll(screen) // it ends with an error when the terminal is closed
	return strings.NewReplacer("\r\n", "\n", "\r", "\n", "\x1b[K", "").Replace(string(shown))
}

// Only a single word, which is copied whole, may be wider than the terminal.
func TestOutput_Fits80Columns(t *testing.T) {
	t.Setenv("TERM", "xterm")
	t.Setenv("NO_COLOR", "")
	w := tooltest.NewLiving(t)
	w.Monitored()
	w.Healthy()
	w.DeployOld(w.ConfText(), "--cluster-cidr=10.244.0.0/16")
	w.Volume("pvc-0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11", "red")
	w.Cloud.EditLoadBalancer(w.Cloud.LoadBalancers()[0].ID, simulator.Attributes{"admin_state_up": false})
	w.CreateService("the-ingress-controller-of-the-shop-for-its-customers", func(s *v1.Service) { s.Annotations = map[string]string{"keep-floatingip": "true"} })
	if err := w.Kube.Tracker().Add(&v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0"}, Spec: v1.PodSpec{NodeName: "blue-0"}}); err != nil {
		t.Fatal(err)
	}
	words := strings.NewReplacer("CLUSTER", "--kubeconfig "+serveKubeconfig(t, w)+" --context prod", "CONF", w.Conf, "UID", blue.UID)
	for _, line := range []string{
		"config check CONF", "config check testdata/config/everything-wrong.conf", "config check testdata/config/pod/cloud.conf",
		"config check --cloud --cluster-cidr 10.244.0.0/16 CONF",
		"node-config --cluster-cidr 10.244.0.0/16 --cloud-config CONF --on-link --dir " + t.TempDir(),
		"status CLUSTER", "plan CLUSTER", "explain CLUSTER", "explain shop/web CLUSTER --timeout 1m", "explain pod/shop/db-0 CLUSTER --timeout 1m",
		"migrate CLUSTER", "migrate CLUSTER --ccm-image registry.example.org/underlay/openstack-cloud-controller-manager:v1.2.3", "migrate CLUSTER --back",
		"handover CLUSTER", "handover CLUSTER --from red",
		"cleanup --cloud-config CONF", "cleanup --cloud-config CONF --cluster-id UID --yes", "cleanup --orphans CLUSTER",
		"verify CLUSTER --egress example.org", "status CLUSTER --cloud-config testdata/config/everything-wrong.conf", "status --kubeconfig CONF",
		"explain a/b/c/d", "simulate --listen nowhere", "version",
	} {
		shown := onTerminal(t, strings.Fields(words.Replace(line))...)
		t.Logf("underlay %s\n%s", line, shown)
		if shown == "" || strings.Contains(shown, "unknown flag") {
			t.Errorf("%s did not run", line)
		}
		for row := range strings.SplitSeq(shown, "\n") {
			if report.Length(row) > report.NarrowWidth && strings.Contains(strings.TrimSuffix(row, ` \`), " ") {
				t.Errorf("%s: too wide: %s", line, row)
			}
		}
	}
}
