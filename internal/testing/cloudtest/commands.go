package cloudtest

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"underlay/pkg/openstack/session"
	simulator "underlay/sandbox/openstack"
)

var (
	cinder   = session.Service{Kind: "block-storage", Version: "v3", Scoped: true, Minor: 44}
	nova     = session.Service{Kind: "compute", Version: "v2.1", Scoped: true, Minor: 95, Oldest: 1}
	neutron  = session.Service{Kind: "network", Version: "v2.0"}
	octavia  = session.Service{Kind: "load-balancer", Version: "v2.0"}
	barbican = session.Service{Kind: "key-manager", Version: "v1"}
)

// commands are the requests that the openstack and cinder clients send. A command sends the request of each row that it
// matches, in order.
var commands = []struct {
	pattern      string
	service      session.Service
	method, path string
	body         string
}{
	{`volume set --state (\S+) (?:--attached |--detached )?(\S+)`, cinder, http.MethodPost, "volumes/$2/action", `{"os-reset_status": {"status": "$1"}}`},
	{`volume set --state \S+ --(attached|detached) (\S+)`, cinder, http.MethodPost, "volumes/$2/action", `{"os-reset_status": {"attach_status": "$1"}}`},
	{`volume (snapshot|backup) set --state (\S+) (\S+)`, cinder, http.MethodPost, "${1}s/$3/action", `{"os-reset_status": {"status": "$2"}}`},
	{`reset-state (?:--state (\S+) )?--reset-migration-status (\S+)`, cinder, http.MethodPost, "volumes/$2/action", `{"os-reset_status": {"status": "$1", "migration_status": "none"}}`},
	{`reset-state --type group --state (\S+) (\S+)`, cinder, http.MethodPost, "groups/$2/action", `{"reset_status": {"status": "$1"}}`},
	{`reset-state --type group-snapshot --state (\S+) (\S+)`, cinder, http.MethodPost, "group_snapshots/$2/action", `{"reset_status": {"status": "$1"}}`},
	{`group-update --remove-volumes (\S+) (\S+)`, cinder, http.MethodPut, "groups/$2", `{"group": {"remove_volumes": "$1"}}`},
	{`volume delete (\S+)`, cinder, http.MethodDelete, "volumes/$1", ""},
	{`volume delete --force (\S+)`, cinder, http.MethodPost, "volumes/$1/action", `{"os-force_delete": {}}`},
	{`volume snapshot delete --force (\S+)`, cinder, http.MethodPost, "snapshots/$1/action", `{"os-force_delete": {}}`},
	{`volume attachment delete (\S+)`, cinder, http.MethodDelete, "attachments/$1", ""},
	{`volume group snapshot delete (\S+)`, cinder, http.MethodDelete, "group_snapshots/$1", ""},
	{`volume transfer request delete (\S+)`, cinder, http.MethodDelete, "os-volume-transfer/$1", ""},
	{`server remove volume (\S+) (\S+)`, nova, http.MethodDelete, "servers/$1/os-volume_attachments/$2", ""},
	{`server reboot --hard (\S+)`, nova, http.MethodPost, "servers/$1/action", `{"reboot": {"type": "HARD"}}`},
	{`server set --state (\S+) (\S+)`, nova, http.MethodPost, "servers/$2/action", `{"os-resetState": {"state": "$1"}}`},
	{`server evacuate (\S+)`, nova, http.MethodPost, "servers/$1/action", `{"evacuate": {}}`},
	{`server start (\S+)`, nova, http.MethodPost, "servers/$1/action", `{"os-start": null}`},
	{`floating ip delete (\S+)`, neutron, http.MethodDelete, "floatingips/$1", ""},
	{`floating ip unset --port (\S+)`, neutron, http.MethodPut, "floatingips/$1", `{"floatingip": {"port_id": null}}`},
	{`port set --no-security-group --disable-port-security (\S+)`, neutron, http.MethodPut, "ports/$1", `{"port": {"security_groups": [], "port_security_enabled": false}}`},
	{`security group delete (\S+)`, neutron, http.MethodDelete, "security-groups/$1", ""},
	{`security group rule delete (\S+)(?: \S+)?`, neutron, http.MethodDelete, "security-group-rules/$1", ""},
	{`security group rule delete \S+ (\S+)`, neutron, http.MethodDelete, "security-group-rules/$1", ""},
	{`router remove route --route destination=(\S+),gateway=(\S+) (\S+)`, neutron, http.MethodPut, "routers/$3/remove_extraroutes", `{"router": {"routes": [{"destination": "$1", "nexthop": "$2"}]}}`},
	{`router unset --tag (\S+) (\S+)`, neutron, http.MethodDelete, "routers/$2/tags/$1", ""},
	{`loadbalancer listener unset --wait --allowed-cidrs (\S+)`, octavia, http.MethodPut, "lbaas/listeners/$1", `{"listener": {"allowed_cidrs": null}}`},
	{`secret delete \S+/secrets/(\S+)`, barbican, http.MethodDelete, "secrets/$1", ""},
}

// listChanges are the commands for which the client reads a list of a Neutron object, and writes it back with one
// element more or less. It removes only an element that is equal in all fields. The last group of a pattern is the
// object's ID.
var listChanges = []struct {
	pattern, kind, list, element string
	add                          bool
}{
	{`port set --allowed-address ip-address=(\S+) (\S+)`, "port", "allowed_address_pairs", `{"ip_address":"$1"}`, true},
	{`port unset --security-group (\S+) (\S+)`, "port", "security_groups", `"$1"`, false},
	{`router unset --route destination=(\S+),gateway=(\S+) (\S+)`, "router", "routes", `{"destination":"$1","nexthop":"$2"}`, false},
	{`subnet unset --host-route destination=(\S+),gateway=(\S+) (\S+)`, "subnet", "host_routes", `{"destination":"$1","nexthop":"$2"}`, false},
}

// Run does what an openstack or cinder command does, as an administrator of the project. Unlike the real clients, it
// works in virtual time. It returns the cloud's error, and fails the test for a command that it does not know.
func (c *Cloud) Run(t testing.TB, command string) error {
	t.Helper()
	c.AddUser(simulator.UserSpec{Name: "operator", Password: "secret", ProjectName: Config(t, c).Global.TenantName, Roles: []string{"admin", "member", "reader"}})
	admin := Client(t, c, session.New, session.Options{MaxAttempts: 1}, "username=operator", "password=secret")
	line := client.ReplaceAllString(c.withFloatingIPID(command), "")
	known := false
	for _, row := range commands {
		pattern := regexp.MustCompile("^" + row.pattern + "$")
		if !pattern.MatchString(line) {
			continue
		}
		known = true
		request := newRequest(row.service, row.method, pattern.ReplaceAllString(line, row.path))
		if row.body != "" {
			request.Body = json.RawMessage(pattern.ReplaceAllString(line, row.body))
		}
		if err := admin.Send(t.Context(), request); err != nil {
			return err
		}
	}
	for _, row := range listChanges {
		pattern := regexp.MustCompile("^" + row.pattern + "$")
		if groups := pattern.FindStringSubmatch(line); groups != nil {
			return changeList(t.Context(), admin, row.kind, groups[len(groups)-1], row.list, pattern.ReplaceAllString(line, row.element), row.add)
		}
	}
	if !known {
		t.Fatalf("cannot run %q", command)
	}
	return nil
}

// client matches the beginning of a command, up to its first subcommand.
var client = regexp.MustCompile(`^(?:openstack|cinder) (?:--os-volume-api-version \S+ )?`)

// withFloatingIPID replaces the address of a floating IP at the end of a command with its ID.
func (c *Cloud) withFloatingIPID(command string) string {
	for _, f := range c.FloatingIPs() {
		if before, found := strings.CutSuffix(command, " "+f.Address); found {
			return before + " " + f.ID
		}
	}
	return command
}

func newRequest(service session.Service, method, path string) session.Request {
	return session.Request{Op: session.Operation{Name: "command", Method: method}, Service: service, Path: strings.Split(path, "/")}
}

// changeList adds or removes an element, which is compact JSON with sorted keys.
func changeList(ctx context.Context, admin *session.Session, kind, id, list, element string, add bool) error {
	var object map[string]map[string]any
	read := newRequest(neutron, http.MethodGet, kind+"s/"+id)
	read.Into = &object
	if err := admin.Send(ctx, read); err != nil {
		return err
	}
	elements, _ := object[kind][list].([]any)
	at := slices.IndexFunc(elements, func(e any) bool {
		text, err := json.Marshal(e)
		return err == nil && string(text) == element
	})
	switch {
	case add:
		elements = append(elements, json.RawMessage(element))
	case at < 0:
		return fmt.Errorf("%s %s does not have %s in %s", kind, id, element, list)
	default:
		elements = slices.Delete(elements, at, at+1)
	}
	write := newRequest(neutron, http.MethodPut, kind+"s/"+id)
	write.Body = map[string]any{kind: map[string]any{list: elements}}
	return admin.Send(ctx, write)
}
