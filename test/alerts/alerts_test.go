package alerts

import (
	"encoding/json"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var healthyScenario = map[string]string{manager: "healthy manager", driver: "healthy driver"}

// healthy returns the pods of a cluster without incidents, except those of one job.
func healthy(t *testing.T, cluster, except string) []pod {
	return slices.DeleteFunc([]pod{
		{cluster, manager, record(t, "healthy manager")}, {cluster, manager, record(t, "standby")}, {cluster, driver, record(t, "healthy driver")},
	}, func(p pod) bool { return p.job == except })
}

func bothCharts(t *testing.T) []group {
	return slices.Concat(chartRules(t, manager, ""), chartRules(t, driver, ""))
}

func (s scenario) verify(t *testing.T, rules []group, cluster string, pods ...pod) {
	t.Helper()
	evaluate(t, rules, pods, s.minutes(), s.checks(cluster)...)
}

// TestIncidents evaluates each incident with both charts, beside a healthy cluster.
func TestIncidents(t *testing.T) {
	needPromtool(t)
	rules := bothCharts(t)
	for _, name := range slices.Sorted(maps.Keys(scenarios)) {
		if s := scenarios[name]; len(s.want) > 0 {
			t.Run(name, func(t *testing.T) {
				others := append(healthy(t, "blue", s.job), pod{"green", s.job, record(t, healthyScenario[s.job])})
				s.verify(t, rules, "blue", append(others, pod{"blue", s.job, record(t, name)})...)
			})
		}
	}
}

func TestChartAlone(t *testing.T) {
	needPromtool(t)
	rules := map[string][]group{manager: chartRules(t, manager, ""), driver: chartRules(t, driver, "")}
	for _, name := range []string{"cloud down", "Octavia down", "manager rejected", "Cinder down", "driver rejected", "attachment stuck"} {
		t.Run(name, func(t *testing.T) {
			s := scenarios[name]
			s.verify(t, rules[s.job], "", pod{"", s.job, record(t, name)})
		})
	}
}

func TestChartAlone_CoversCredentialOfOtherProgram(t *testing.T) {
	needPromtool(t)
	for chart, name := range map[string]string{manager: "driver rejected", driver: "manager rejected"} {
		s := scenarios[name]
		s.want = []string{"UnderlayCredentialsRefused{}"}
		s.verify(t, chartRules(t, chart, ""), "", append(healthy(t, "", s.job), pod{"", s.job, record(t, name)})...)
	}
}

// TestHealthyDay includes a restart of each program, and a rolling update to new pods.
func TestHealthyDay(t *testing.T) {
	needPromtool(t)
	var pods []pod
	for _, p := range healthy(t, "", "") {
		old := p.recording.then(3, p.recording[:8*60])
		pods = append(pods, pod{"", p.job, old}, pod{"", p.job, recording{}.then(len(old)+1, p.recording)})
	}
	scenario{lasts: 24*60 - begins - recovery}.verify(t, manifestRules(t), "", pods...)
}

func TestUnusedBarbicanRaisesNoAlert(t *testing.T) {
	needPromtool(t)
	for _, name := range []string{"unused Barbican down", "unused Barbican hangs"} {
		t.Run(name, func(t *testing.T) { scenarios[name].verify(t, manifestRules(t), "", pod{"", manager, record(t, name)}) })
	}
}

func TestBarbicanDownWhileServiceHasCertificate(t *testing.T) {
	needPromtool(t)
	s, r := scenario{job: manager, want: failing("Barbican")}, slices.Clone(record(t, "unused Barbican down"))
	for minute := begins; minute < s.ends(); minute++ {
		r[minute] = maps.Clone(r[minute])
		r[minute][`underlay_certificate_expiration_timestamp_seconds{secret="tls",`] = year.Seconds()
	}
	s.verify(t, manifestRules(t), "", pod{"", manager, r})
}

// TestRestartDuringIncident: the counters of the new process first appear with failures in them.
func TestRestartDuringIncident(t *testing.T) {
	needPromtool(t)
	for _, name := range []string{"Octavia down", "Cinder down", "driver rejected", "volume quota"} {
		t.Run(name, func(t *testing.T) {
			s, r := scenarios[name], record(t, name)
			const restart, skipped = begins + 15, begins + 3
			later := recording{}.then(restart-skipped, r)
			s.lasts = duration + restart - skipped
			s.verify(t, manifestRules(t), "", append(healthy(t, "", s.job), pod{"", s.job, slices.Concat(r[:restart-1], recording{nil}, later[restart:])})...)
		})
	}
}

// downtimes are the incidents in which a program exports nothing.
var downtimes = map[string]struct {
	scenario
	cluster      string
	neverStarted bool
}{
	"manager":                 {scenario: scenario{job: manager, want: []string{"UnderlayWithoutLeader{}"}}},
	"only a standby":          {scenario: scenario{job: manager, standby: true, want: []string{"UnderlayWithoutLeader{}"}}, cluster: "blue"},
	"manager of one cluster":  {scenario: scenario{job: manager, want: []string{"UnderlayControllerManagerDown{}"}}, cluster: "blue"},
	"driver":                  {scenario: scenario{job: driver, want: []string{"UnderlayCSIControllerDown{}"}}},
	"driver of one cluster":   {scenario: scenario{job: driver, want: []string{"UnderlayCSIControllerDown{}"}}, cluster: "blue"},
	"driver that has not run": {scenario: scenario{job: driver, want: []string{"UnderlayCSIControllerDown{}"}}, neverStarted: true},
}

func TestProgramDown(t *testing.T) {
	needPromtool(t)
	rules := bothCharts(t)
	for name, c := range downtimes {
		t.Run(name, func(t *testing.T) {
			r := record(t, healthyScenario[c.job])
			r = r[:begins].then(duration, r)
			if c.neverStarted {
				clear(r[:begins])
			}
			pods := append(healthy(t, c.cluster, c.job), pod{c.cluster, c.job, r})
			if c.standby {
				pods = append(pods, pod{c.cluster, manager, record(t, "standby")})
			}
			if c.cluster != "" {
				pods = append(pods, healthy(t, "green", "")...)
			}
			c.verify(t, rules, c.cluster, pods...)
		})
	}
}

var nodeWithoutNetwork = scenario{job: "kube-state-metrics", want: []string{`UnderlayNodeWithoutNetwork{node="node-0"}`}}

// TestNodeWithoutNetwork also shows that the manifest's rules need no CSI driver.
func TestNodeWithoutNetwork(t *testing.T) {
	needPromtool(t)
	condition := recording{{`kube_node_status_condition{node="node-0",condition="NetworkUnavailable",status="true",`: 1}}
	exporter := pod{"", nodeWithoutNetwork.job, recording{}.then(begins, slices.Repeat(condition, duration))}
	nodeWithoutNetwork.verify(t, manifestRules(t), "", append(healthy(t, "", driver), exporter)...)
}

func TestEveryAlertHasCaseAndRow(t *testing.T) {
	tested := slices.Clone(nodeWithoutNetwork.want)
	for _, s := range scenarios {
		tested = append(tested, s.want...)
	}
	for _, s := range downtimes {
		tested = append(tested, s.want...)
	}
	guide := string(readFile(t, "../../docs/reference/alerts.md"))
	for _, g := range manifestRules(t) {
		for _, rule := range g.Rules {
			if !strings.Contains(strings.Join(tested, " "), rule.Alert+"{") {
				t.Errorf("no scenario fires %s", rule.Alert)
			}
			if row := "| `" + rule.Alert + "` | " + rule.Labels["severity"] + ", " + rule.For + " |"; !strings.Contains(guide, row) {
				t.Errorf("the alert reference lacks the row %s", row)
			}
		}
	}
}

func TestEveryRequestHasService(t *testing.T) {
	var patterns []string
	rules := string(readFile(t, "../../manifests/monitoring/rules.yaml"))
	for _, match := range regexp.MustCompile(`"request", "(.*)"`).FindAllStringSubmatch(rules, -1) {
		patterns = append(patterns, match[1])
	}
	known := regexp.MustCompile("^(unknown|" + strings.Join(patterns, "|") + ")$")
	declaration := regexp.MustCompile(`Operation\{\s*Name: "(\w+)"`)
	files, _ := filepath.Glob("../../pkg/openstack/*.go")
	nested, _ := filepath.Glob("../../pkg/openstack/*/*.go")
	for _, file := range append(files, nested...) {
		for _, match := range declaration.FindAllSubmatch(readFile(t, file), -1) {
			if !strings.HasSuffix(file, "_test.go") && !known.Match(match[1]) {
				t.Errorf("UnderlayOpenStackRequestsFailing has no service for the request %s", match[1])
			}
		}
	}
}

func TestChartsHaveNoDuplicates(t *testing.T) {
	needPromtool(t)
	file := filepath.Join(t.TempDir(), "rules.json")
	writeJSON(t, file, object{"groups": bothCharts(t)})
	promtool(t, "check", "rules", "--lint-fatal", file)
}

func TestRunbookURL(t *testing.T) {
	needPromtool(t)
	for job := range charts {
		for _, manual := range []string{"", "https://docs.example/underlay", "https://docs.example/underlay/"} {
			for _, rule := range chartRules(t, job, manual)[0].Rules {
				want := ""
				if manual != "" {
					want = strings.NewReplacer("docs/", "https://docs.example/underlay/", ".md", ".html").Replace(rule.Annotations["runbook"])
				}
				if got := rule.Annotations["runbook_url"]; got != want {
					t.Errorf("%s with manualURL %q: got %q, want %q", rule.Alert, manual, got, want)
				}
			}
		}
	}
}

// TestDashboards runs every query, and reads the OpenStack tile before, during and after an incident.
func TestDashboards(t *testing.T) {
	needPromtool(t)
	for name, want := range map[string]int{"manager rejected": -1, "driver rejected": -1, "cloud down": 0, "Nova down": -2, "Cinder down": -2} {
		t.Run(name, func(t *testing.T) {
			s := scenarios[name]
			var dashboard struct {
				Panels []struct {
					Title   string
					Targets []struct{ Expr string }
				}
			}
			must(t, json.Unmarshal(readFile(t, charts[s.job]+"/files/dashboard.json"), &dashboard))
			var checks []object
			var tile string
			for _, panel := range dashboard.Panels {
				for _, target := range panel.Targets {
					query := strings.NewReplacer("$job", s.job, "$__rate_interval", "4m").Replace(target.Expr)
					checks = append(checks, empty(s.ends(), "("+query+") > Inf"))
					if panel.Title == "OpenStack" {
						tile = query
					}
				}
			}
			checks = append(checks, equals(begins-1, tile, 1), equals(begins+12, tile, want), equals(s.ends()-1, tile, want), equals(s.minutes(), tile, 1))
			evaluate(t, nil, append(healthy(t, "green", ""), pod{"blue", s.job, record(t, name)}), s.minutes(), checks...)
		})
	}
}
