package loadbalancer_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	simulator "underlay/sandbox/openstack"
)

// failingSetting breaks the first load balancer of a Service. It returns the name of a setting, and the value that
// corrects it.
type failingSetting func(w *fixture) (setting, corrected string)

var failingSettings = map[string]failingSetting{
	"the default zone has no capacity": func(w *fixture) (string, string) {
		w.cloud.AddLoadBalancerZone("east")
		w.cloud.SetZoneBootFault("", simulator.BootWithoutHost)
		return "availability-zone", "east"
	},
	"amphorae of the default zone time out": func(w *fixture) (string, string) {
		w.cloud.AddLoadBalancerZone("east")
		w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 20 * time.Second, Unreachable: 11 * time.Minute})
		w.cloud.SetZoneBootFault("", simulator.BootWithoutAgent)
		return "availability-zone", "east"
	},
	"the flavor fits no host": func(w *fixture) (string, string) {
		large := w.cloud.AddLoadBalancerFlavor("large", "amphora")
		w.cloud.SetFlavorBootFault(large, simulator.BootWithoutHost)
		w.conf += "flavor-id=" + large + "\n"
		return "flavor-id", w.cloud.AddLoadBalancerFlavor("small", "amphora")
	},
	"no amphora starts": func(w *fixture) (string, string) {
		w.cloud.SetAmphoraBootFault(simulator.BootWithoutHost)
		return "lb-provider", "ovn"
	},
	"no amphora starts, and security groups are managed": func(w *fixture) (string, string) {
		w.conf += "manage-security-groups=true\n"
		w.cloud.SetAmphoraBootFault(simulator.BootWithoutHost)
		return "lb-provider", "ovn"
	},
}

func TestNeverStarted_RecreatedWithCorrectedSetting(t *testing.T) {
	for name, spoil := range failingSettings {
		for _, place := range []string{"annotation", "annotation with a request", "cloud.conf"} {
			t.Run(name+"/"+place, func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					w := newFixture(t, 2)
					setting, corrected := spoil(w)
					p := w.start()
					defer func() { p.end() }()
					w.service("web", nil)
					pass(4 * time.Minute)
					before := w.creates()
					switch place {
					case "annotation":
						w.change("web", annotate(setting, corrected))
					case "annotation with a request":
						w.change("web", annotate(setting, corrected, "replace", "1"))
					default:
						p.end()
						w.conf = strings.Join(slices.DeleteFunc(strings.Split(w.conf, "\n"), func(line string) bool { return strings.HasPrefix(line, setting) }), "\n")
						w.conf += setting + "=" + corrected + "\n"
						p = w.start()
					}
					w.settle(10 * time.Minute)
					pass(10 * time.Minute)
					w.wantCondition("web", "True Served", "")
					if got := w.creates() - before; got != 1 {
						t.Errorf("got %d creates after the correction, want 1", got)
					}
					if events := p.said(); anyContains(events, "request a replacement") || anyContains(events, "postponed") {
						t.Errorf("got %q, want no mention of a replacement", events)
					}
				})
			})
		}
	}
}
