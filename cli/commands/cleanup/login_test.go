package cleanup

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"underlay/cli/connect"
	"underlay/cli/report"
	"underlay/internal/testing/tooltest"
	simulator "underlay/sandbox/openstack"
)

// The credential of cloud.conf was deleted with the cluster.
func TestCleanup_OperatorsLogin(t *testing.T) {
	for name, c := range map[string]struct {
		conf      bool
		osCloud   string
		variables []string
		code      int
		text      string
	}{
		"--os-cloud":                {osCloud: "mine"},
		"--os-cloud and cloud.conf": {osCloud: "mine", conf: true},
		"OS_CLOUD":                  {variables: []string{"OS_CLOUD"}, text: "Using the credentials of OS_CLOUD=mine"},
		"an openrc":                 {variables: []string{"OS_AUTH_URL", "OS_USERNAME", "OS_PASSWORD", "OS_PROJECT_NAME", "OS_DOMAIN_NAME"}},
		"only cloud.conf":           {conf: true, code: exitFailed, text: "--os-cloud NAME"},
		"nothing":                   {code: exitFailed, text: "OS_CLOUD or an openrc"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTenant(t, simulator.Options{})
			w.Service(w.AddStack("blue", "192.168.11.0/24", "10.244", 0), blue, "web")
			setting := func(key string) string { return tooltest.Setting(w.ReadFile(w.Conf), key) }
			login := map[string]string{
				"OS_CLOUD": "mine", "OS_AUTH_URL": setting("auth-url"), "OS_USERNAME": setting("username"), "OS_PASSWORD": setting("password"),
				"OS_PROJECT_NAME": setting("tenant-name"), "OS_DOMAIN_NAME": setting("domain-name"),
			}
			for variable := range login {
				t.Setenv(variable, "")
			}
			for _, variable := range c.variables {
				t.Setenv(variable, login[variable])
			}
			t.Setenv("OS_CLIENT_CONFIG_FILE", w.WriteFile("clouds.yaml", fmt.Sprintf(
				"clouds: {mine: {auth: {auth_url: %q, username: %q, password: %q, project_name: %q, domain_name: %q}}}",
				setting("auth-url"), setting("username"), setting("password"), setting("tenant-name"), setting("domain-name"))))
			var out bytes.Buffer
			o := Options{Target: connect.Options{OSCloud: c.osCloud, Stderr: &out}, ClusterID: blue.UID, Yes: true, Timeout: time.Hour}
			if c.conf {
				o.Target.CloudConfig = w.WriteFile("cloud.conf", fmt.Sprintf(
					"[Global]\nauth-url=%s\napplication-credential-id=0123456789abcdef0123456789abcdef\napplication-credential-secret=gone\n", setting("auth-url")))
			}
			err := Run(t.Context(), o, &out)
			if report.ExitCode(err) != c.code || (len(w.BalancerNames()) == 0) != (c.code == 0) || !strings.Contains(fmt.Sprint(err, &out), c.text) {
				t.Errorf("got %v and\n%s", err, &out)
			}
		})
	}
}

func TestCleanup_EndpointOverride(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newBubbleTenant(t, simulator.Options{})
		w.Service(w.AddStack("blue", "192.168.11.0/24", "10.244", 0), blue, "web")
		w.Cloud.SetInCatalog("load-balancer", false)
		overrides := "    load_balancer_endpoint_override: " + simulator.Endpoint + "/load-balancer\n" +
			"    network_endpoint_override: " + simulator.Endpoint + "/nothing\n"
		clouds := strings.Replace(w.Cloud.CloudsYAML(simulator.Endpoint), "    interface:", overrides+"    interface:", 1)
		w.Conf = w.WriteFile("cloud.conf", "[Global]\nuse-clouds=true\ncloud=simulator\nclouds-file="+w.WriteFile("clouds.yaml", clouds)+"\n")
		w.expect(Options{ClusterID: blue.UID}, 0)
		w.expectOnlyFloatingIPs(0)
	})
}
