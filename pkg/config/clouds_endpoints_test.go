package config_test

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/pkg/config"
)

// readWithCloudKeys reads a cloud.conf that uses soundClouds, with more lines in its cloud.
func readWithCloudKeys(t *testing.T, conf, keys string, secure ...string) config.Reading {
	t.Helper()
	clouds := soundClouds
	if strings.Contains(keys, "region_name: null") {
		clouds = strings.Replace(clouds, "    region_name: R\n", "", 1)
	}
	files := map[string]string{"cwd/clouds.yaml": clouds + "    " + strings.ReplaceAll(keys, "\n", "\n    ") + "\n"}
	for _, text := range secure {
		files["cwd/secure.yaml"] = "clouds: {it: {" + text + "}}"
	}
	env, _ := environment(t, nil, files)
	c, report := config.Read(strings.NewReader(useClouds+"\n"+conf+"\n"), "cloud.conf", env)
	if err := report.Err(); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(everything(report), marker) {
		t.Errorf("the report has a secret: %s", everything(report))
	}
	return config.Reading{Config: c, Problems: report.Problems}
}

// warnedKeys returns the keys that have a warning, separated by spaces.
func warnedKeys(r config.Reading) string {
	var keys []string
	for _, p := range r.Problems {
		if p.Severity == config.Warning {
			keys = append(keys, p.Key)
		}
	}
	return strings.Join(keys, " ")
}

func TestCloudsFile_EndpointOverrides(t *testing.T) {
	const (
		octavia = "load_balancer_endpoint_override"
		regions = "regions: [R, {name: S, values: {" + octavia + ": 'https://s'}}]"
	)
	in := func(region, service, url string) []config.EndpointOverride {
		return []config.EndpointOverride{{Service: service, Region: region, URL: url}}
	}
	for name, tt := range map[string]struct {
		conf, keys string
		secure     []string
		want       []config.EndpointOverride
		warned     string
	}{
		"Octavia":        {keys: octavia + ": https://a", want: in("R", "load-balancer", "https://a"), warned: octavia},
		"hyphens":        {keys: "key-manager_endpoint: https://a", want: in("R", "key-manager", "https://a"), warned: "key-manager_endpoint"},
		"project ID":     {keys: "volumev3_endpoint_override: https://a/v3/%(project_id)s", want: in("R", "block-storage", "https://a/v3/%(project_id)s"), warned: "volumev3_endpoint_override"},
		"two keys":       {keys: "network_endpoint: https://a\nnetwork_endpoint_override: https://b", want: in("R", "network", "https://b"), warned: "network_endpoint network_endpoint_override"},
		"secure.yaml":    {keys: octavia + ": https://a", secure: []string{octavia + ": 'https://b'"}, want: in("R", "load-balancer", "https://b"), warned: octavia},
		"no region":      {keys: "region_name: null\n" + octavia + ": https://a", want: in("", "load-balancer", "https://a"), warned: octavia},
		"regional value": {conf: "region=S", keys: regions + "\n" + octavia + ": https://a", want: in("S", "load-balancer", "https://s"), warned: octavia},
		"same Keystone":  {conf: "auth-url=https://k:5000", keys: octavia + ": https://a", want: in("R", "load-balancer", "https://a"), warned: octavia},

		"value of another region":    {keys: regions},
		"value of an unknown region": {keys: "region_name: null\n" + regions, warned: "regions " + octavia},
		"another region":             {conf: "region=S", keys: octavia + ": https://a", warned: octavia},
		"another Keystone":           {conf: "auth-url=https://other/v3", keys: octavia + ": https://a", warned: octavia},
		"no URL":                     {keys: octavia + ": a:9876", warned: octavia},
		"password in the URL":        {keys: octavia + ": https://alice:" + marker + "@a", warned: octavia},
		"empty":                      {keys: octavia + ": ''\nnetwork_endpoint_override:"},
	} {
		t.Run(name, func(t *testing.T) {
			got := readWithCloudKeys(t, tt.conf, tt.keys, tt.secure...)
			if diff := cmp.Diff(tt.want, got.Config.Global.EndpointOverrides); diff != "" || warnedKeys(got) != tt.warned {
				t.Errorf("got warnings for %q, want %q; overrides (-want +got):\n%s", warnedKeys(got), tt.warned, diff)
			}
		})
	}
}

func TestCloudsFile_WarnsAboutIgnoredEndpointKeys(t *testing.T) {
	for keys, want := range map[string]string{
		"network_interface: internal":                           "network_interface",
		"compute_endpoint_type: internalURL":                    "compute_endpoint_type",
		"block_storage_region_name: S":                          "block_storage_region_name",
		"volume_service_type: evs":                              "volume_service_type",
		"compute_service_name: nova2":                           "compute_service_name",
		"identity_endpoint_override: https://a":                 "identity_endpoint_override",
		"image_endpoint: https://a":                             "image_endpoint",
		"endpoint_override: https://a":                          "endpoint_override",
		"auth_url: https://a":                                   "auth_url",
		"endpoint-type: internal":                               "endpoint-type",
		"interface: [internal, public]":                         "interface",
		"valid_interfaces: internal":                            "valid_interfaces",
		"regions: [{name: R, values: {interface: internal}}]":   "interface",
		"regions: [{name: R, values: {auth: {auth_url: foo}}}]": "auth.auth_url",

		"interface: internal\nnetwork_interface: internalURL\nnetwork_region_name: R\nauth_url: https://k/v3": "",
		"identity_api_version: 3\nregions: [R, S]\ndiscovery_endpoint: https://a":                             "",
	} {
		if got := warnedKeys(readWithCloudKeys(t, "", keys)); got != want {
			t.Errorf("%s: got warnings for %q, want %q", keys, got, want)
		}
	}
	if got := warnedKeys(readWithCloudKeys(t, "", "", "auth: {endpoint: 'https://a'}")); got != "auth.endpoint" {
		t.Errorf("got warnings for %q, want auth.endpoint", got)
	}
}

func TestEditSince_NewEndpointKey(t *testing.T) {
	edit := readWithCloudKeys(t, "", "network_interface: internal").EditSince(readWithCloudKeys(t, "", ""), config.Controller)
	if diff := cmp.Diff(config.Edit{Warnings: []string{"clouds.yaml"}}, edit); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
