//go:build linux

package testbed

import (
	"io"
	"os"
	"slices"
	"strings"
	"testing"
)

func TestAgents_OnRequest(t *testing.T) {
	for asked, driver := range map[bool]string{false: "bind_all,openvswitch", true: "openvswitch"} {
		opts := Options{Dir: t.TempDir(), Progress: io.Discard}
		if asked {
			opts.With = []string{"l3agent"}
		}
		b, err := New(opts)
		if err != nil {
			t.Fatal(err)
		}
		if err := b.configure(t.Context()); err != nil {
			t.Fatal(err)
		}
		config, err := os.ReadFile(b.path("/etc/neutron/plugins/ml2/ml2_conf.ini"))
		if err != nil || !strings.Contains(string(config), "mechanism_drivers = "+driver+"\n") {
			t.Errorf("asked %v: got (%v)\n%s", asked, err, config)
		}
		var packages, programs []string
		for _, s := range b.services {
			packages = append(packages, s.packages...)
			for _, p := range s.workers {
				programs = append(programs, p.name)
			}
		}
		if slices.Contains(packages, "daemontools") != asked || slices.Contains(programs, "nova-compute-2") != asked {
			t.Errorf("asked %v: got packages %v and programs %v", asked, packages, programs)
		}
		if (b.hosts() != "") != asked || (b.namespaces() != "") != asked {
			t.Errorf("asked %v: got hosts in %q and namespaces in %q", asked, b.hosts(), b.namespaces())
		}
		if got := b.lacks(nil, ""); slices.Contains(got, "l3agent") != asked {
			t.Errorf("asked %v, and up without them: got %v", asked, got)
		}
	}
}

func TestAgents_NotWithOVN(t *testing.T) {
	if _, err := services("ovn", "l3agent"); err == nil || !strings.Contains(err.Error(), "choose one") {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestAgents_QueueAtItsPort(t *testing.T) {
	b := newTestbed(t, Options{PortOffset: 10000})
	if err := b.writeHostPrograms(novaHost); err != nil {
		t.Fatal(err)
	}
	script, err := os.ReadFile(b.path(hostsDir + "/" + novaHost + "/queue/run"))
	if want := "exec socat TCP-LISTEN:25673,bind=127.0.0.1,"; err != nil || !strings.Contains(string(script), want) {
		t.Errorf("got %q (%v), want %q in it", script, err, want)
	}
}
