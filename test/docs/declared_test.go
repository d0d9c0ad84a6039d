package docs_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	v1 "k8s.io/api/core/v1"
	"k8s.io/component-base/metrics/legacyregistry"

	"underlay/internal/owner"
	"underlay/internal/telemetry"
	"underlay/pkg/config/confwatch"
	"underlay/pkg/instances"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/signals"
	"underlay/pkg/openstack"
	"underlay/pkg/routes"
	"underlay/pkg/volumes/controller"
	"underlay/pkg/volumes/csimetrics"
)

// runbooks are what somebody reads at night, with the events that each explains.
var runbooks = []struct {
	page   string
	events []telemetry.Event
	// others are reasons of Kubernetes itself, or of a condition, or of a condition.
	others []string
}{
	{"docs/how-to/troubleshoot-nodes-and-routes.md", slices.Concat(instances.Events, routes.Events), []string{"FailedToCreateRoute"}},
	{"docs/how-to/troubleshoot-load-balancers.md", slices.Concat(signals.Events, confwatch.Events), []string{"Provisioning", "WaitingForNodes", "Failed", "NotChecked", "DeletionFailed"}},
	{"docs/how-to/troubleshoot-volumes.md", slices.Concat(controller.Events(), confwatch.Events), nil},
}

// TestRunbook_EveryWarning: a runbook names each warning, or links to the event reference, which has an action for it.
func TestRunbook_EveryWarning(t *testing.T) {
	hasAction := map[string]bool{}
	for section := range strings.SplitSeq(read(t, "docs/reference/events.md"), "\n## ") {
		reason, text, _ := strings.Cut(section, "\n")
		hasAction[reason] = strings.Contains(text, "**Action:** ")
	}
	for _, book := range runbooks {
		content, err := os.ReadFile(filepath.Join(root, book.page))
		if err != nil {
			t.Fatal(err)
		}
		warnings := map[string]bool{}
		for _, e := range book.events {
			warnings[e.Reason] = e.Type == v1.EventTypeWarning
		}
		if len(warnings) < 5 {
			t.Fatalf("%s: found only %d events", book.page, len(warnings))
		}
		for reason, warning := range warnings {
			linked := hasAction[reason] && strings.Contains(string(content), "(../reference/events.md)")
			if warning && !linked && !strings.Contains(string(content), "`"+reason+"`") {
				t.Errorf("%s leads to no action for the warning %s", book.page, reason)
			}
		}
		for _, reason := range book.others {
			warnings[reason] = true
		}
		for _, match := range regexp.MustCompile("(?m)^\\| `([A-Z][A-Za-z]+)` \\|").FindAllStringSubmatch(string(content), -1) {
			if _, declared := warnings[match[1]]; !declared {
				t.Errorf("%s names the event %s, which nobody sends", book.page, match[1])
			}
		}
	}
}

// declaredMetrics are the names of all metrics of ours.
func declaredMetrics(t *testing.T) map[string]bool {
	t.Helper()
	declared := map[string]bool{}
	for _, m := range instances.Metrics() {
		declared[m.Name] = true
	}
	for _, m := range slices.Concat(openstack.Metrics(), signals.Metrics(), csimetrics.Metrics(), []telemetry.Metric{confwatch.Metric, telemetry.WarningsMetric}) {
		declared[m.Name] = true
	}
	routes.RegisterMetrics()
	families, err := legacyregistry.DefaultGatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		declared[family.GetName()] = true
	}
	return declared
}

var ourMetric = regexp.MustCompile(`\b(?:underlay|openstack_api)_[a-z_]*[a-z]\b`)

// TestMetricsExist: every metric of ours that a page names is declared.
func TestMetricsExist(t *testing.T) {
	declared := declaredMetrics(t)
	named := map[string]bool{}
	for _, p := range pages(t) {
		if !strings.HasPrefix(p.path, "docs/") {
			continue
		}
		for _, command := range p.commands() {
			for _, name := range ourMetric.FindAllString(command, -1) {
				named[name] = true
				isMark := name == owner.UnwatchedTag || name == owner.FollowsPodsTag || owner.HasKeepRequest(" ["+name+"]")
				if !declared[strings.TrimSuffix(name, "_bucket")] && !isMark {
					t.Errorf("%s: there is no metric %s", p.path, name)
				}
			}
		}
	}
	if len(named) < 10 {
		t.Errorf("found only %d metrics", len(named))
	}
}

// TestAnnotations_PrintedWhole: a reader copies an annotation as it stands, and searches for its whole name.
func TestAnnotations_PrintedWhole(t *testing.T) {
	reference, err := os.ReadFile(filepath.Join(root, "docs/reference/annotations.md"))
	if err != nil {
		t.Fatal(err)
	}
	var bare []string
	for _, a := range setting.Annotations {
		if !a.OnlyPort && !strings.Contains(string(reference), "`"+a.Key()+"`") {
			t.Errorf("the reference lacks %s", a.Key())
		}
		if !a.FullKey {
			bare = append(bare, a.Name)
		}
	}
	withValue := regexp.MustCompile("`(" + strings.Join(bare, "|") + `): "`)
	for _, p := range pages(t) {
		if found := withValue.FindString(strings.Join(p.prose, "\n")); found != "" && strings.HasPrefix(p.path, "docs/") {
			t.Errorf("%s: %s lacks its prefix", p.path, found)
		}
	}
}
