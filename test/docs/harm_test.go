package docs_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	csi "underlay/cmd/cinder-csi-plugin/app"
	"underlay/internal/telemetry"
	"underlay/pkg/config/confwatch"
	"underlay/pkg/instances"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/routes"
	"underlay/pkg/volumes/controller"
)

var listedEvents = slices.Concat(routes.Events, instances.Events, signals.Events, controller.Events(), confwatch.Events,
	[]telemetry.Event{csi.NodeSettingsMissing, routes.CreateFailed})

func TestEveryWarningDeclaresHarm(t *testing.T) {
	harms := []telemetry.Harm{telemetry.NoLoss, telemetry.PossibleLoss, telemetry.TrafficLoss, telemetry.DataLoss}
	for _, e := range listedEvents {
		if e.IsWarning() != slices.Contains(harms, e.Harm) {
			t.Errorf("%s event %s has the harm %q; every Warning and no other event must declare one", e.Type, e.Reason, e.Harm)
		}
	}
}

// An event that is in no list would escape the test above, and its series would not start at 0.
func TestEveryEventIsListed(t *testing.T) {
	declaration := regexp.MustCompile(`telemetry\.Event\{[^{}]*?\bReason:\s*([^,}]+)`)
	found := 0
	for _, dir := range []string{"cmd", "internal", "pkg"} {
		err := fs.WalkDir(os.DirFS(filepath.Join(root, dir)), ".", func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			for _, match := range declaration.FindAllStringSubmatch(read(t, filepath.Join(dir, path)), -1) {
				found++
				reason, isLiteral := strings.CutPrefix(strings.TrimSuffix(match[1], `"`), `"`)
				if isLiteral && !slices.ContainsFunc(listedEvents, func(e telemetry.Event) bool { return e.Reason == reason }) {
					t.Errorf("%s/%s: the event %s is in no list of events", dir, path, reason)
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if found != len(listedEvents) {
		t.Errorf("found %d declarations, but the lists have %d events", found, len(listedEvents))
	}
}
