//go:build linux

package node_test

import (
	"bytes"
	"strings"
	"testing"

	"k8s.io/klog/v2"
	"k8s.io/klog/v2/textlogger"
)

func TestStage_ValuesOfMountOptionsAreNotShown(t *testing.T) {
	w := attachVolume(t, small)
	var log bytes.Buffer
	defer klog.CaptureState().Restore()
	klog.SetLoggerWithOptions(textlogger.NewLogger(textlogger.NewConfig(textlogger.Output(&log))), klog.ContextualLogger(true))
	err := w.stage(mountCapability("ext4", "noatime,password=hunter2"))
	if err == nil || strings.Contains(err.Error(), "hunter2") || !strings.Contains(err.Error(), "noatime,password=***") {
		t.Errorf("got %v, want an error with the names of the options", err)
	}
	if err := w.stage(mountCapability("ext4", "commit=4711")); err != nil {
		t.Fatal(err)
	}
	if got := log.String(); strings.Contains(got, "hunter2") || strings.Contains(got, "=4711") || !strings.Contains(got, "commit=***") {
		t.Errorf("got the log\n%s", got)
	}
}
