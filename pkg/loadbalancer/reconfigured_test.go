package loadbalancer_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/skip"
	"underlay/pkg/config"
)

// keyRow is one key of cloud.conf, with two values.
type keyRow struct {
	set, change string
	with        []string // other lines
	fixed, home bool     // as in settingRow
	edit        func(*v1.Service)
}

// withoutEffect are the keys without a row: what they say is about later work, and why.
var withoutEffect = map[string]string{
	"enabled":                            "without it there is no controller of load balancers",
	"lb-version":                         "there is one version",
	"provider-requires-serial-api-calls": "it says how things are made, not what",
	"cascade-delete":                     "it says how things are deleted",
	"max-shared-lb":                      "it counts when a Service joins others",
	"max-member-nodes":                   "a lower limit removes no member: TestMemberLimit_KeepsCurrentMembers in spec",
	"manage-security-groups":             "a group that was made stays: TestSecurityGroups_Stay",
	"restrict":                           "it only refuses: TestRestrict_*",
	"container-store":                    "it says how references are checked",
	"disable-auto-replace":               "it says what happens to a load balancer in ERROR",
	"allow-unenforced-ranges":            "it only lifts a refusal",
	"use-octavia":                        "retired",
	"node-security-group":                "retired",
}

func (f *settingFixture) keyRows() map[string]keyRow {
	monitored, proxied := []string{"create-monitor=true"}, annotate("proxy-protocol", "true")
	app := func(s *v1.Service) { s.Spec.Ports[0].AppProtocol = new("http") }
	return map[string]keyRow{
		"lb-provider":       {set: "ovn", change: "amphora", fixed: true},
		"lb-method":         {set: "LEAST_CONNECTIONS", change: "SOURCE_IP"},
		"flavor-id":         {set: f.flavors[0], change: f.flavors[1], fixed: true},
		"availability-zone": {set: "zone-0", change: "zone-1", fixed: true},
		"tags":              {set: "red,green", change: "green,blue"},

		"subnet-id":            {set: f.other.SubnetIDs[0], change: f.other.SubnetIDs[1], fixed: true, edit: internal},
		"member-subnet-id":     {set: f.other.SubnetIDs[0], change: f.other.SubnetIDs[1]},
		"network-id":           {set: f.other.ID, change: f.cloud.Nodes.ID, fixed: true, edit: internal},
		"floating-network-id":  {set: f.cloud.External.ID, change: f.public.ID, fixed: true, home: true},
		"floating-subnet-id":   {set: f.cloud.External.SubnetIDs[0], change: f.public.SubnetIDs[0], fixed: true, home: true},
		"floating-subnet":      {set: "public-*", change: "private-*", fixed: true, home: true},
		"floating-subnet-tags": {set: "!slow", change: "slow", fixed: true, home: true},
		"internal-lb":          {set: "true", change: "false"},

		"create-monitor":           {set: "true", change: "false"},
		"monitor-delay":            {set: "10s", change: "20s", with: monitored},
		"monitor-timeout":          {set: "2s", change: "1s", with: monitored},
		"monitor-max-retries":      {set: "2", change: "4", with: monitored},
		"monitor-max-retries-down": {set: "2", change: "4", with: monitored},

		"node-selector":             {set: "rack=0", change: "rack=1"},
		"enable-ingress-hostname":   {set: "true", change: "false", edit: proxied},
		"ingress-hostname-suffix":   {set: "example.org", change: "example.com", with: []string{"enable-ingress-hostname=true"}, edit: proxied},
		"default-tls-container-ref": {set: f.certs[0], change: f.certs[1]},
		"use-app-protocol":          {set: "true", change: "false", edit: app},
	}
}

// TestReconfigure_KeysChangedOrRemoved: after a restart with another cloud.conf a Service that is
// served has what a new one gets, or an event names the key and the way out.
func TestReconfigure_KeysChangedOrRemoved(t *testing.T) {
	skip.Large(t)
	inBubble(t, func(t *testing.T) {
		w := newSettingFixture(t)
		rows := w.keyRows()
		for _, section := range config.Sections() {
			if !strings.HasPrefix(section.Name, "LoadBalancer") {
				continue
			}
			for _, key := range section.Keys {
				if _, ok := rows[key.Name]; ok == (withoutEffect[key.Name] != "") {
					t.Errorf("%s: want either a row or a reason for none", key.Name)
				}
				if _, ok := rows[key.Name]; !ok {
					continue
				}
				if section.Name == "LoadBalancerClass" {
					w.reconfigure(key.Name, rows[key.Name], `[LoadBalancerClass "gold"]`, annotate("class", "gold"))
				} else {
					w.reconfigure(key.Name, rows[key.Name], "", func(*v1.Service) {})
				}
			}
		}
	})
}

// reconfigure runs one key of a section through its values, a process each.
func (f *settingFixture) reconfigure(key string, r keyRow, section string, joins func(*v1.Service)) {
	f.t.Helper()
	edit := func(s *v1.Service) {
		if joins(s); r.edit != nil {
			r.edit(s)
		}
	}
	for i, value := range []string{r.set, r.change, ""} {
		lines := append([]string{section}, r.with...)
		if value != "" {
			lines = append(lines, key+"="+value)
		}
		f.conf = strings.Join(lines, "\n") + "\n"
		p := f.start()
		if i == 0 {
			f.service("living", edit)
			f.settle(2 * time.Minute)
			p.end()
			continue
		}
		pass(time.Minute)
		where := fmt.Sprintf("%s %s=%s after another value", section, key, value)
		if r.fixed {
			if (!r.home || value != "") && !wayOut(p.said(), key) {
				f.t.Errorf("%s: no event names it and the way out", where)
			}
		} else {
			f.service("new", edit)
			f.settle(2 * time.Minute)
			f.look()
			if diff := cmp.Diff(f.served("new", false), f.served("living", false)); diff != "" {
				f.t.Errorf("%s (-a new Service +this one):\n%s", where, diff)
			}
			f.delete("new")
		}
		if value == "" {
			f.delete("living")
		}
		f.settle(2 * time.Minute)
		p.end()
	}
	if left := f.cloud.LoadBalancers(); len(left) > 0 {
		f.t.Errorf("%s: %d load balancers are left", key, len(left))
	}
}

// TestReconfigure_NoRecordedSettings: an earlier release served the Service, and left its members where they
// were when cloud.conf changed. Taking it over moves nothing; what changes from then on takes effect.
func TestReconfigure_NoRecordedSettings(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newSettingFixture(t)
		in := func(i int) string {
			return "member-subnet-id=" + w.other.SubnetIDs[i] + "\ntags=" + fmt.Sprint("t", i) + "\n"
		}
		run := func(conf string, then func()) {
			w.conf = conf
			p := w.start()
			then()
			w.settle(2 * time.Minute)
			pass(time.Minute)
			p.end()
		}
		takeOver := func(conf string) {
			w.change("web", func(s *v1.Service) { delete(s.Annotations, settingKey("load-balancer-settings")) })
			w.cloud.ResetCalls()
			run(conf, func() {})
		}
		subnet := func(want string) {
			t.Helper()
			for _, m := range w.balancer("web").Pools[0].Members {
				if m.SubnetID != want {
					t.Errorf("member %s is in %q, want %q", m.Address, m.SubnetID, want)
				}
			}
		}
		run(in(0), func() { w.service("web", nil) })
		takeOver(in(1))
		subnet(w.other.SubnetIDs[0])
		run("", func() {})
		home := w.balancer("web").Pools[0].Members[0].SubnetID
		if home == w.other.SubnetIDs[0] {
			t.Error("the members stay in the subnet that nobody chooses any more")
		}
		takeOver("")
		for _, call := range w.calls() {
			if !strings.HasPrefix(call, "GET ") {
				t.Errorf("the take-over wrote %s", call)
			}
		}
		run(in(1), func() {})
		subnet(w.other.SubnetIDs[1])
	})
}

// TestSecurityGroups_Stay: when groups are no longer managed, the nodes may still depend on the group. One event says
// that it stays, and it is deleted with the Service.
func TestSecurityGroups_Stay(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := newFixture(t, 1)
		groups := func() []string {
			var names []string
			for _, g := range w.cloud.SecurityGroups() {
				if strings.HasPrefix(g.Name, "lb-sg-") {
					names = append(names, g.Name)
				}
			}
			return names
		}
		for i, managed := range []bool{true, false, false} {
			w.conf = fmt.Sprintf("manage-security-groups=%v\n", managed)
			p := w.start()
			if i == 0 {
				w.service("web", nil)
			}
			w.settle(2 * time.Minute)
			pass(time.Minute)
			left := groups()
			if len(left) != 1 {
				t.Fatalf("process %d: got security groups %q, want one", i, left)
			}
			reported := slices.ContainsFunc(p.said(), func(e string) bool {
				return strings.Contains(e, " SecurityGroupStays ") && strings.Contains(e, left[0])
			})
			if reported != (i == 1) {
				t.Errorf("process %d: the operator was told of the group: %v", i, reported)
			}
			if i == 2 {
				w.delete("web")
				w.settle(2 * time.Minute)
			}
			p.end()
		}
		if left := groups(); len(left) > 0 {
			t.Errorf("security groups %q are left", left)
		}
	})
}
