// Package alerts plays incidents on the simulator in virtual time, records the metrics that the programs export, and
// evaluates the alerting rules and the dashboards on them with promtool.
//
// Metrics are global, so each recording is made by a process of its own. A restart is two recordings in a row.
package alerts

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/component-base/metrics/legacyregistry"
	"k8s.io/klog/v2"
)

// The schedule of an incident, in minutes. There is one scrape a minute.
const (
	begins   = 12
	duration = 55
	recovery = 25
)

// The values of the label job.
const (
	manager = "controllermanager"
	driver  = "controllerplugin"
)

// recording has the scrapes of one pod. Each maps series, without their closing brace, to values.
type recording []map[string]float64

// TestRecord is the process that record starts.
func TestRecord(t *testing.T) {
	s, ok := scenarios[os.Getenv("UNDERLAY_SCENARIO")]
	if !ok {
		t.Skip("runs as a subprocess of the other tests")
	}
	klog.SetLogger(logr.Discard())
	utilruntime.ErrorHandlers = nil // the default handler sleeps by a clock that the bubble does not share
	debug.SetGCPercent(400)
	synctest.Test(t, func(t *testing.T) {
		start, c := time.Now(), newCluster(t)
		played := make(chan struct{})
		go func() {
			defer close(played)
			s.play(c)
		}()
		var scrapes recording
		for range s.minutes() + 1 {
			synctest.Wait()
			scrapes = append(scrapes, scrape(t, start))
			time.Sleep(time.Minute)
		}
		select {
		case <-played:
		default:
			t.Error("the scenario did not finish")
		}
		writeJSON(t, "recording.json", scrapes)
		if t.Failed() {
			os.Exit(1)
		}
		os.Exit(0) // without waiting for the controllers
	})
}

var scraped = regexp.MustCompile(`^(underlay_|openstack_api_.*_total|leader_election_)`)

// scrape reads the registry. Timestamps are relative to start, because promtool's clock begins at 0.
func scrape(t *testing.T, start time.Time) map[string]float64 {
	families, err := legacyregistry.DefaultGatherer.Gather()
	must(t, err)
	samples := map[string]float64{startTime + "{": 0} // the registry has the real time
	for _, family := range families {
		if !scraped.MatchString(family.GetName()) {
			continue
		}
		for _, m := range family.GetMetric() {
			name, value := family.GetName(), m.GetGauge().GetValue()+m.GetCounter().GetValue()
			if h := m.GetHistogram(); h != nil {
				name, value = name+"_count", float64(h.GetSampleCount())
			}
			if strings.HasSuffix(name, timestampSuffix) {
				value -= float64(start.Unix())
			}
			name += "{"
			for _, label := range m.GetLabel() {
				if label.GetName() == "namespace" || label.GetName() == "service" {
					name += "exported_" // the target of a ServiceMonitor has these labels too
				}
				name += fmt.Sprintf("%s=%q,", label.GetName(), label.GetValue())
			}
			samples[name] = value
		}
	}
	return samples
}

const (
	timestampSuffix = "_timestamp_seconds"
	startTime       = "process_start_time_seconds"
)

var recordings = map[string]recording{}

// record plays a scenario, or returns its earlier recording.
func record(t *testing.T, scenario string) recording {
	t.Helper()
	if r, ok := recordings[scenario]; ok {
		return r
	}
	self, err := os.Executable()
	must(t, err)
	root, err := filepath.Abs("../..")
	must(t, err)
	cmd := exec.CommandContext(t.Context(), self, "-test.run=^TestRecord$", "-test.v", "-test.timeout=10m")
	cmd.Dir, cmd.Env = t.TempDir(), append(os.Environ(), "UNDERLAY_SCENARIO="+scenario, "UNDERLAY_ROOT="+root, "GOMAXPROCS=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("record %q: %v\n%s", scenario, err, out)
	}
	var r recording
	must(t, json.Unmarshal(readFile(t, filepath.Join(cmd.Dir, "recording.json")), &r))
	recordings[scenario] = r
	return r
}

// then continues a recording with that of a new process, after some minutes without one.
func (r recording) then(down int, next recording) recording {
	joined := slices.Concat(r, make(recording, down))
	shift := float64(60 * len(joined))
	for _, samples := range next {
		samples = maps.Clone(samples)
		for name := range samples {
			if strings.Contains(name, timestampSuffix) || strings.HasPrefix(name, startTime) {
				samples[name] += shift
			}
		}
		joined = append(joined, samples)
	}
	return joined
}

// pod is a target of Prometheus.
type pod struct {
	cluster, job string
	recording    recording
}

// inputSeries returns the first minutes of the pods in promtool's notation.
func inputSeries(pods []pod, minutes int) (all []object) {
	for i, p := range pods {
		target := fmt.Sprintf(`job=%q,instance="pod-%d",namespace="kube-system",service="metrics"`, p.job, i)
		if p.cluster != "" {
			target += fmt.Sprintf(",cluster=%q", p.cluster)
		}
		scrapes := p.recording[:min(minutes+1, len(p.recording))].then(1, nil)
		names := map[string]float64{}
		for _, samples := range scrapes {
			maps.Copy(names, samples)
		}
		for name := range names {
			var values []string
			missing := "_"
			for _, samples := range scrapes {
				if value, ok := samples[name]; ok {
					values, missing = append(values, strconv.FormatFloat(value, 'f', 0, 64)), "stale"
				} else {
					values, missing = append(values, missing), "_"
				}
			}
			all = append(all, object{"series": name + target + "}", "values": strings.Join(values, " ")})
		}
	}
	return all
}

func readFile(t *testing.T, name string) []byte {
	t.Helper()
	content, err := os.ReadFile(name)
	must(t, err)
	return content
}

func writeJSON(t *testing.T, name string, value any) {
	t.Helper()
	content, err := json.Marshal(value)
	must(t, err)
	must(t, os.WriteFile(name, content, 0o600))
}

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}
