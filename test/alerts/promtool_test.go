package alerts

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"underlay/internal/testing/skip"
	"underlay/test/internal/helm"
)

type object = map[string]any

type group struct {
	Name  string `json:"name"`
	Rules []struct {
		Alert       string            `json:"alert"`
		Expr        string            `json:"expr"`
		For         string            `json:"for"`
		Labels      map[string]string `json:"labels"`
		Annotations map[string]string `json:"annotations"`
	} `json:"rules"`
}

var charts = map[string]string{manager: "../../charts/openstack-cloud-controller-manager", driver: "../../charts/openstack-cinder-csi"}

func needPromtool(t *testing.T) {
	t.Helper()
	skip.Lab(t)
	skip.Program(t, "promtool", "prometheus", "promtool")
}

func parseRules(t *testing.T, content []byte) []group {
	var file struct {
		Groups []group `json:"groups"`
	}
	must(t, yaml.UnmarshalStrict(content, &file))
	return file.Groups
}

func manifestRules(t *testing.T) []group {
	return parseRules(t, readFile(t, "../../manifests/monitoring/rules.yaml"))
}

func chartRules(t *testing.T, job, manualURL string) []group {
	values := fmt.Sprintf("prometheusRule: {enabled: true, manualURL: %q}", manualURL)
	if job == driver {
		values = "csi: {plugin: {" + values + "}}"
	}
	rendered := helm.Render(t, helm.Release{Name: "underlay", Namespace: "kube-system", Chart: charts[job], Values: values})
	spec, err := yaml.Marshal(helm.Find[*unstructured.Unstructured](t, rendered.Objects, filepath.Base(charts[job])).Object["spec"])
	must(t, err)
	return parseRules(t, spec)
}

// equals is a check that a query has one sample, without labels.
func equals(minute int, query string, want int) object {
	check := empty(minute, query)
	check["exp_samples"] = []object{{"labels": "{}", "value": want}}
	return check
}

func empty(minute int, query string) object {
	return object{"expr": query, "eval_time": fmt.Sprint(minute, "m")}
}

// checks asserts that each wanted alert fires once and without a gap, that all have ended after the recovery, and
// that no others fire, in this cluster or in another.
func (s scenario) checks(cluster string) []object {
	all := []object{empty(s.minutes(), `ALERTS{alertstate="firing"}`)}
	ever := func(labels string) string {
		return fmt.Sprintf(`count_over_time(ALERTS{alertstate="firing",%s}[2d])`, labels)
	}
	unexpected := ever("") + " unless " + ever(fmt.Sprintf("cluster=%q,alertname=~%q", cluster, s.also))
	for _, alert := range s.want {
		name, labels, _ := strings.Cut(strings.TrimSuffix(alert, "}"), "{")
		labels = fmt.Sprintf(`alertname=%q,cluster=%q,job=~"%s|",%s`, name, cluster, s.job, labels)
		unexpected += " unless " + ever(labels)
		due := s.ends() - begins - cmp.Or(s.within, 30)
		all = append(all, equals(s.ends()-1, fmt.Sprintf(`sum(count_over_time(ALERTS{alertstate="firing",%s}[%ds]))`, labels, due*60-1), due))
	}
	return append(all, empty(s.minutes(), unexpected))
}

// evaluate runs the rules over the first minutes of the pods' metrics.
func evaluate(t *testing.T, rules []group, pods []pod, minutes int, checks ...object) {
	t.Helper()
	dir := t.TempDir()
	writeJSON(t, filepath.Join(dir, "rules.json"), object{"groups": rules})
	writeJSON(t, filepath.Join(dir, "test.json"), object{
		"rule_files": []string{"rules.json"},
		"tests":      []object{{"interval": "1m", "input_series": inputSeries(pods, minutes), "promql_expr_test": checks}},
	})
	promtool(t, "test", "rules", filepath.Join(dir, "test.json"))
}

func promtool(t *testing.T, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "promtool", args...)
	cmd.Env = append(os.Environ(), "GOGC=400", "GOMAXPROCS=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
