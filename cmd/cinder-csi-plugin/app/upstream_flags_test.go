//go:build linux

package app

import (
	"bytes"
	"reflect"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	logsapi "k8s.io/component-base/logs/api/v1"
)

// upstreamFlags has each flag of cinder-csi-plugin on the main branch of kubernetes/cloud-provider-openstack (8e2fa0012),
// with a value that is not its default.
var upstreamFlags = map[string]string{
	"additional-topology": "a=b", "attach-mode": "direct", "cloud-config": "/etc/cloud.conf", "cloud-name": "two", "cluster": "blue",
	"endpoint": "unix:///other.sock", "http-endpoint": ":8080", "kube-api-burst": "20", "kube-api-qps": "10", "kubeconfig": "/etc/kubeconfig",
	"log-flush-frequency": "1s", "master": "https://192.0.2.1", "min-resync-period": "1h", "node-service-no-os-client": "true",
	"nodeid": "worker-1", "provide-controller-service": "false", "provide-node-service": "false", "pvc-annotations": "true",
	"user-agent": "team", "v": "4", "vmodule": "a=5", "with-topology": "false",
}

func TestUpstreamFlags_ChangeASettingOrWarn(t *testing.T) {
	parse := func(args ...string) (settings []any, warning string) {
		var out bytes.Buffer
		f, logs, set := &flags{}, logsapi.NewLoggingConfiguration(), pflag.NewFlagSet("", pflag.ContinueOnError)
		f.addTo(set)
		logsapi.AddFlags(logs, set)
		set.SetOutput(&out)
		if err := set.Parse(args); err != nil {
			t.Errorf("%s: %v", args, err)
		}
		return []any{f, logs}, out.String()
	}
	defaults, _ := parse()
	for name, value := range upstreamFlags {
		if settings, warning := parse("--" + name + "=" + value); reflect.DeepEqual(settings, defaults) && !strings.Contains(warning, name) {
			t.Errorf("--%s is silently ignored", name)
		}
		if OwnFlags()[name] {
			t.Errorf("--%s counts as a flag that upstream lacks", name)
		}
	}
}

func TestAttachMode(t *testing.T) {
	for args, want := range map[string]string{
		"--attach-mode=nova": "missing.conf", // the next step
		"--attach-mode=direct --provide-controller-service=false": "`underlay migrate --only ccm`",
		"--attach-mode direct --provide-node-service=false":       "`underlay migrate --only ccm`",
		"--attach-mode=other": `must be nova, not "other"`,
	} {
		cmd := NewCommand()
		cmd.SetArgs(append(strings.Fields(args), "--cloud-config="+t.TempDir()+"/missing.conf"))
		if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", args, err, want)
		}
	}
}
