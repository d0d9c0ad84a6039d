package cloudtest

import (
	"encoding/json"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"underlay/pkg/openstack/session"
	simulator "underlay/sandbox/openstack"
)

var (
	cinder = session.Service{Kind: "block-storage", Version: "v3", Scoped: true, Minor: 44}
	nova   = session.Service{Kind: "compute", Version: "v2.1", Scoped: true, Minor: 90, Oldest: 1}
)

// commands are the requests that the openstack and cinder clients send. The simulator has no attach_status apart from a
// volume's attachments, so --attached and --detached send nothing.
var commands = []struct {
	pattern      string
	service      session.Service
	method, path string
	body         string
}{
	{`volume set --state (\S+) (?:--attached |--detached )?(\S+)`, cinder, http.MethodPost, "volumes/$2/action", `{"os-reset_status": {"status": "$1"}}`},
	{`volume (snapshot|backup) set --state (\S+) (\S+)`, cinder, http.MethodPost, "${1}s/$3/action", `{"os-reset_status": {"status": "$2"}}`},
	{`reset-state (?:--state (\S+) )?--reset-migration-status (\S+)`, cinder, http.MethodPost, "volumes/$2/action", `{"os-reset_status": {"status": "$1", "migration_status": "none"}}`},
	{`reset-state --type group --state (\S+) (\S+)`, cinder, http.MethodPost, "groups/$2/action", `{"reset_status": {"status": "$1"}}`},
	{`group-update --remove-volumes (\S+) (\S+)`, cinder, http.MethodPut, "groups/$2", `{"group": {"remove_volumes": "$1"}}`},
	{`volume delete (\S+)`, cinder, http.MethodDelete, "volumes/$1", ""},
	{`volume attachment delete (\S+)`, cinder, http.MethodDelete, "attachments/$1", ""},
	{`server remove volume (\S+) (\S+)`, nova, http.MethodDelete, "servers/$1/os-volume_attachments/$2", ""},
	{`server reboot --hard (\S+)`, nova, http.MethodPost, "servers/$1/action", `{"reboot": {"type": "HARD"}}`},
	{`server set --state (\S+) (\S+)`, nova, http.MethodPost, "servers/$2/action", `{"os-resetState": {"state": "$1"}}`},
}

// Run does what an openstack or cinder command for volumes or servers does, as an administrator of the project. Unlike the
// real clients, it works in virtual time. It returns the cloud's error, and fails the test for a command that it does not know.
func (c *Cloud) Run(t testing.TB, command string) error {
	t.Helper()
	c.AddUser(simulator.UserSpec{Name: "operator", Password: "secret", ProjectName: Config(t, c).Global.TenantName, Roles: []string{"admin", "member", "reader"}})
	admin := Client(t, c, session.New, session.Options{MaxAttempts: 1}, "username=operator", "password=secret")
	for _, known := range commands {
		pattern := regexp.MustCompile(`^(?:openstack|cinder) (?:--os-volume-api-version \S+ )?` + known.pattern + `$`)
		if !pattern.MatchString(command) {
			continue
		}
		request := session.Request{
			Op: session.Operation{Name: "command", Method: known.method}, Service: known.service,
			Path: strings.Split(pattern.ReplaceAllString(command, known.path), "/"),
		}
		if known.body != "" {
			request.Body = json.RawMessage(pattern.ReplaceAllString(command, known.body))
		}
		return admin.Send(t.Context(), request)
	}
	t.Fatalf("cannot run %q", command)
	return nil
}
