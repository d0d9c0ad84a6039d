package openstack_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	simulator "underlay/sandbox/openstack"
)

// newAdminAsker asks as the administrator.
func newAdminAsker(t *testing.T, c *simulator.Cloud) asker {
	return asker{t, c, adminProvider(t, c).Token()}
}

// Nobody is told yes for a filter or an attribute that is then ignored.
func TestParameters_NoneIgnored(t *testing.T) {
	a := newAdminAsker(t, simulator.New(simulator.Options{}))
	for call, body := range map[string]string{
		"GET /identity/v3/projects?tags=x":                   "",
		"GET /identity/v3/users?unique_id=x":                 "",
		"GET /image/v2/images?size_min=1":                    "",
		"GET /key-manager/v1/secrets?acl_only=true":          "",
		"POST /identity/v3/OS-TRUST/trusts":                  `{"trust":{"remaining_uses":1}}`,
		"POST /network/v2.0/routers":                         `{"router":{"ha":true}}`,
		"GET /volume/v3/volumes?created_at=x":                "",
		"POST /volume/v3/volumes":                            `{"volume":{"size":1,"source_replica":"x"}}`,
		"POST /compute/v2.1/servers":                         `{"server":{"name":"a","flavorRef":"1","key_name":"mine"}}`,
		"GET /compute/v2.1/servers/detail?system_metadata=x": "",
	} {
		got := a.ask(call, body, http.StatusNotImplemented)
		if !strings.Contains(got.text, "simulated") {
			t.Errorf("%s: got %s, want the simulator named", call, got.text)
		}
	}
	a.ask("POST /volume/v3/volumes", `{"volume":{"size":1,"multiattach":true}}`, http.StatusBadRequest)
	// An empty value asks for nothing.
	a.ask("POST /network/v2.0/routers", `{"router":{"ha":false}}`, http.StatusCreated)
}

func TestIdentityFilters(t *testing.T) {
	c := simulator.New(simulator.Options{})
	a := newAdminAsker(t, c)
	for query, want := range map[string]int{
		"projects?name=demo": 1, "projects?name__contains=dm": 1, "projects?name__istartswith=AD": 1, "projects?name__endswith=x": 0,
		"projects?enabled=0": 0, "projects?enabled=true": 2, "projects?domain_id=other": 0, "users?name=admin": 1, "users?nonsense=1": 2,
		"services?type=compute": 1, "endpoints?interface=public": 8, "roles?name=admin": 1, "domains?name=x": 0, "regions?parent_region_id=x": 0,
	} {
		name, _, _ := strings.Cut(query, "?")
		list, _ := a.ask("GET /identity/v3/"+query, "", http.StatusOK).body[name].([]any)
		if len(list) != want {
			t.Errorf("%s: got %d, want %d", query, len(list), want)
		}
	}
}

func TestParameters_ApplicationCredential(t *testing.T) {
	c := simulator.New(simulator.Options{})
	a := newAsker(t, c)
	user := at(a.ask("GET /identity/v3/auth/tokens", "", http.StatusOK, "X-Subject-Token", a.token).body, "token", "user", "id").(string)
	path := "/identity/v3/users/" + user + "/application_credentials"
	created := at(a.ask("POST "+path, `{"application_credential":{"name":"a","description":"for tests","roles":[{"name":"reader"}]}}`, http.StatusCreated).body, "application_credential")
	if at(created, "description") != "for tests" || at(created, "roles", 0, "name") != "reader" || at(created, "roles", 1) != nil {
		t.Errorf("got %v", created)
	}
	a.ask("POST "+path, `{"application_credential":{"name":"b","roles":[{"name":"admin"}]}}`, http.StatusBadRequest)
}

func TestParameters_Network(t *testing.T) {
	c := simulator.New(simulator.Options{})
	a := newAdminAsker(t, c)
	post := func(body string, want int) any {
		t.Helper()
		return at(a.ask("POST /network/v2.0/networks", `{"network":{`+body+`}}`, want).body, "network")
	}
	created := post(`"provider:network_type":"vlan","provider:physical_network":"physnet1","provider:segmentation_id":7,"availability_zone_hints":["nova"],"mtu":0`, http.StatusCreated)
	for name, want := range map[string]any{
		"provider:network_type": "vlan", "provider:physical_network": "physnet1", "provider:segmentation_id": 7.0, "mtu": 1450.0,
	} {
		if got := at(created, name); got != want {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
	if at(created, "availability_zone_hints", 0) != "nova" {
		t.Errorf("got %v", created)
	}
	for _, body := range []string{
		`"provider:network_type":"none"`, `"provider:network_type":"flat"`, `"provider:physical_network":"a"`,
		`"provider:network_type":"local","provider:segmentation_id":1`,
	} {
		post(body, http.StatusBadRequest)
	}
	post(`"availability_zone_hints":["mars"]`, http.StatusNotFound)
	a.ask("POST /network/v2.0/routers", `{"router":{"availability_zone_hints":["mars"]}}`, http.StatusNotFound)
	a.ask("POST /network/v2.0/subnets", `{"subnet":{"network_id":"`+at(created, "id").(string)+`","ip_version":4,"cidr":"10.0.0.0/24","subnetpool_id":"x"}}`, http.StatusNotFound)
	newAsker(t, c).ask("POST /network/v2.0/networks", `{"network":{"provider:network_type":"vlan"}}`, http.StatusForbidden)
}

func TestTrunkChanges(t *testing.T) {
	c := simulator.New(simulator.Options{})
	net := c.AddNetwork(simulator.NetworkSpec{Name: "net", Subnets: []string{"10.0.0.0/24"}})
	a := newAsker(t, c)
	var ports []string
	for range 3 {
		ports = append(ports, at(a.ask("POST /network/v2.0/ports", `{"port":{"network_id":"`+net.ID+`"}}`, http.StatusCreated).body, "port", "id").(string))
	}
	sub := func(port string, tag string) string {
		return `{"sub_ports":[{"port_id":"` + port + `","segmentation_type":"vlan","segmentation_id":` + tag + `}]}`
	}
	created := at(a.ask("POST /network/v2.0/trunks", `{"trunk":{"port_id":"`+ports[0]+`","admin_state_up":false,"description":"d"}}`, http.StatusCreated).body, "trunk")
	if at(created, "admin_state_up") != false || at(created, "status") != "DOWN" {
		t.Errorf("got %v", created)
	}
	path := "/network/v2.0/trunks/" + at(created, "id").(string)
	a.ask("PUT "+path+"/add_subports", sub(ports[1], "5"), http.StatusConflict) // it is down
	a.ask("DELETE "+path, "", http.StatusConflict)
	a.ask("PUT "+path, `{"trunk":{"admin_state_up":true,"name":"n"}}`, http.StatusOK)
	if got := a.ask("PUT "+path+"/add_subports", sub(ports[1], "5"), http.StatusOK); at(got.body, "sub_ports", 0, "port_id") != ports[1] || at(got.body, "name") != "n" {
		t.Errorf("got %v", got.body)
	}
	a.ask("PUT "+path+"/add_subports", sub(ports[2], "5"), http.StatusConflict) // the tag is taken
	a.ask("PUT "+path+"/add_subports", sub(ports[1], "6"), http.StatusConflict) // the port is
	a.ask("PUT "+path+"/add_subports", `{}`, http.StatusBadRequest)
	a.ask("PUT "+path+"/remove_subports", sub(ports[2], "5"), http.StatusNotFound)
	a.ask("DELETE /network/v2.0/ports/"+ports[1], "", http.StatusConflict)
	a.ask("PUT "+path+"/remove_subports", sub(ports[1], "5"), http.StatusOK)
	a.ask("DELETE /network/v2.0/ports/"+ports[1], "", http.StatusNoContent)
	a.ask("DELETE "+path, "", http.StatusNoContent)
}

func TestImageFilters(t *testing.T) {
	c := simulator.New(simulator.Options{})
	a := newAsker(t, c)
	for query, want := range map[string]int{
		"name=ubuntu-24.04": 1, "name=x": 0, "name=in:x,ubuntu-24.04": 1, "status=active&visibility=all": 1, "visibility=private": 0,
		"os_hidden=false": 1, "tag=x": 0, "owner=x": 0, "architecture=x": 0, "limit=0": 0, "marker=" + c.ImageID(): 0,
	} {
		if list, _ := a.ask("GET /image/v2/images?"+query, "", http.StatusOK).body["images"].([]any); len(list) != want {
			t.Errorf("%s: got %d, want %d", query, len(list), want)
		}
	}
	a.ask("GET /image/v2/images?limit=x", "", http.StatusBadRequest)
	a.ask("GET /image/v2/images?marker=x", "", http.StatusBadRequest)
}

func TestParameters_Secret(t *testing.T) {
	c := simulator.New(simulator.Options{})
	a := newAsker(t, c)
	end := time.Now().Add(time.Hour).UTC().Format("2006-01-02T15:04:05")
	ref := a.ask("POST /key-manager/v1/secrets", `{"name":"s","algorithm":"aes","expiration":"`+end+`"}`, http.StatusCreated).body["secret_ref"].(string)
	path := strings.TrimPrefix(ref, simulator.Endpoint)
	if got := a.ask("GET "+path, "", http.StatusOK).body["expiration"]; got != end {
		t.Errorf("expiration: got %v, want %s", got, end)
	}
	a.ask("POST /key-manager/v1/secrets", `{"expiration":"2001-01-01T00:00:00"}`, http.StatusBadRequest)
	for query, want := range map[string]float64{"alg=aes": 1, "alg=x": 0, "bits=5": 0} {
		if got := a.ask("GET /key-manager/v1/secrets?"+query, "", http.StatusOK).body["total"]; got != want {
			t.Errorf("%s: got %v, want %v", query, got, want)
		}
	}
	other := c.AddUser(simulator.UserSpec{Name: "other", Password: "p", ProjectName: "elsewhere"})
	login := a.ask("POST /identity/v3/auth/tokens", `{"auth":{"identity":{"methods":["password"],"password":{"user":{"id":"`+other.ID+
		`","password":"p"}}},"scope":{"project":{"id":"`+other.ProjectID+`"}}}}`, http.StatusCreated)
	reader := asker{t, c, login.Header.Get("X-Subject-Token")}
	reader.ask("GET "+path, "", http.StatusForbidden)
	a.ask("PUT "+path+"/acl", `{"read":{"users":["`+other.ID+`"],"project-access":false}}`, http.StatusOK)
	if got := a.ask("GET "+path+"/acl", "", http.StatusOK).body; at(got, "read", "users", 0) != other.ID || at(got, "read", "project-access") != false {
		t.Errorf("got %v", got)
	}
	reader.ask("GET "+path, "", http.StatusOK)
	a.ask("PUT "+path+"/acl", `{}`, http.StatusBadRequest)
	a.ask("DELETE "+path+"/acl", "", http.StatusOK)
	reader.ask("GET "+path, "", http.StatusForbidden)
}
