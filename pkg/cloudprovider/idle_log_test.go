package cloudprovider

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/textlogger"

	"underlay/internal/logging"
	"underlay/internal/testing/skip"
)

// captureLog sets up the log as the chart does. The result returns what has been logged so far.
func captureLog(t *testing.T) func() string {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	t.Cleanup(klog.CaptureState().Restore)
	if err := new(klog.Level).Set("2"); err != nil {
		t.Fatal(err)
	}
	logging.Install(textlogger.NewLogger(textlogger.NewConfig(textlogger.Verbosity(2), textlogger.Output(file))))
	return func() string {
		logged, _ := os.ReadFile(file.Name())
		return string(logged)
	}
}

// heartbeat updates the status of each node, as its kubelet does.
func (m *manager) heartbeat() {
	nodes := m.api.CoreV1().Nodes()
	all, err := nodes.List(m.t.Context(), metav1.ListOptions{})
	if err != nil {
		m.t.Fatal(err)
	}
	for _, node := range all.Items {
		for i, condition := range node.Status.Conditions {
			if condition.Type == v1.NodeReady {
				node.Status.Conditions[i].LastHeartbeatTime = metav1.Now()
			}
		}
		if _, err := nodes.UpdateStatus(m.t.Context(), &node, metav1.UpdateOptions{}); err != nil {
			m.t.Fatal(err)
		}
	}
}

func TestLog_IdleHour(t *testing.T) {
	skip.Slow(t)
	logged := captureLog(t)
	setup{config: "[LoadBalancer]\nmanage-security-groups=true\ncreate-monitor=true"}.run(t, 5, 3, func(m *manager) {
		start := logged()
		for _, change := range []string{"Successfully initialized node node-4", `"Applied"`} {
			if !strings.Contains(start, change) {
				m.t.Errorf("the log of the start has no %s", change)
			}
		}
		const periods = 12 // each has one line about the addresses of all nodes
		for range periods {
			m.heartbeat()
			time.Sleep(5 * time.Minute)
		}
		if idle := logged()[len(start):]; strings.Count(idle, "\n") > periods+1 {
			m.t.Errorf("got %d lines, want %d:\n%.3000s", strings.Count(idle, "\n"), periods, idle)
		}
	})
}
