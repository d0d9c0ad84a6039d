//go:build linux

package node_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"k8s.io/klog/v2"

	"underlay/pkg/volumes/device"
	"underlay/pkg/volumes/node"
)

// fillSysfs writes files below a folder.
func fillSysfs(t *testing.T, sys string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(sys, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// registrationLog returns what a q35 machine with one free port logs when the kubelet registers it.
func registrationLog(t *testing.T, configured int) string {
	t.Helper()
	sys := t.TempDir()
	fillSysfs(t, sys, map[string]string{
		"block/vda/serial":                    "",
		"bus/pci/devices/0000:00:02.0/class":  "0x060400",
		"bus/pci/devices/0000:00:02.1/class":  "0x060400",
		"bus/pci/devices/0000:01:00.0/vendor": "0x1af4",
		"bus/pci/devices/0000:01:00.0/device": "0x1042",
	})
	defer klog.CaptureState().Restore()
	var log bytes.Buffer
	klog.LogToStderr(false)
	klog.SetOutput(io.Discard)
	klog.SetOutputBySeverity("INFO", &log) // it gets the higher severities too
	host := device.Host{Sys: sys, Dev: sys, Mounts: filepath.Join(sys, "mounts"), Kubelet: sys}
	if _, err := newService(t, host, machine{}, node.Options{AttachLimit: configured}).NodeGetInfo(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	return log.String()
}

func TestAttachLimit_ReasonLogged(t *testing.T) {
	log := registrationLog(t, 256)
	for _, part := range []string{"limit=1", "q35", "num_pcie_ports", "virtio-scsi"} {
		if !strings.Contains(log, part) {
			t.Errorf("the log lacks %q: %s", part, log)
		}
	}
}

func TestAttachLimit_WarnsAboveCapacity(t *testing.T) {
	warning := regexp.MustCompile(`(?m)^W.*node-volume-attach-limit.*support only 1\b`)
	for configured, want := range map[int]bool{0: false, 1: false, 2: true, 128: true, 256: false} {
		if log := registrationLog(t, configured); warning.MatchString(log) != want {
			t.Errorf("with %d: got the log %q, want a warning: %t", configured, log, want)
		}
	}
}
