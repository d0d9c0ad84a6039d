package openstack_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	simulator "underlay/sandbox/openstack"
)

// asker sends bodies of JSON with a token, and checks the answers' statuses.
type asker struct {
	t     *testing.T
	c     *simulator.Cloud
	token string
}

func newAsker(t *testing.T, c *simulator.Cloud) asker { return asker{t, c, tokenFor(t, c)} }

// ask gives the answer, which must have the status; call is a method and a path.
func (a asker) ask(call, body string, want int, headers ...string) answer {
	a.t.Helper()
	method, path, _ := strings.Cut(call, " ")
	got := raw(a.t, a.c, method, path, body, append(headers, "X-Auth-Token", a.token)...)
	if got.StatusCode != want {
		a.t.Errorf("%s %s: got %d %v, want %d", call, body, got.StatusCode, got.body, want)
	}
	return got
}

// What a new server names must exist, and is what it gets.
func TestServerCreate_References(t *testing.T) {
	c := simulator.New(simulator.Options{})
	net := c.AddNetwork(simulator.NetworkSpec{Name: "net", Subnets: []string{"10.0.0.0/24"}})
	a := newAsker(t, c)
	const latest = "compute 2.90"
	create := func(more string, want int) answer {
		t.Helper()
		return a.ask("POST /compute/v2.1/servers", `{"server":{"name":"s","flavorRef":"1","networks":[{"uuid":"`+net.ID+`"}]`+more+`}}`, want, "OpenStack-API-Version", latest)
	}
	image := `,"imageRef":"` + c.ImageID() + `"`
	for _, more := range []string{
		"", `,"imageRef":"none"`, image + `,"security_groups":[{"name":"none"}]`, image + `,"nonsense":1`, image + `,"personality":[]`,
	} {
		create(more, http.StatusBadRequest)
	}
	for _, more := range []string{`,"host":"compute-1"`, `,"return_reservation_id":true`, `,"trusted_image_certificates":["x"]`} {
		got := create(image+more, http.StatusNotImplemented)
		if text, _ := at(got.body, "notImplemented", "message").(string); !strings.Contains(text, "simulated") {
			t.Errorf("%s: got %v, want the simulator named", more, got.body)
		}
	}
	if got := len(c.Servers()); got != 0 {
		t.Errorf("got %d servers of refused requests", got)
	}
	group := at(a.ask("POST /network/v2.0/security-groups", `{"security_group":{"name":"web"}}`, http.StatusCreated).body, "security_group", "id")
	id := at(create(image+`,"security_groups":[{"name":"web"}],"config_drive":true,"adminPass":"secret"`, http.StatusAccepted).body, "server", "id").(string)
	server := at(a.ask("GET /compute/v2.1/servers/"+id, "", http.StatusOK).body, "server")
	if got := at(server, "config_drive"); got != "True" {
		t.Errorf("config_drive: got %v", got)
	}
	if got := at(server, "security_groups", 0, "name"); got != "web" {
		t.Errorf("security_groups: got %v", got)
	}
	action := func(body string, want int) { t.Helper(); a.ask("POST /compute/v2.1/servers/"+id+"/action", body, want) }
	groups := func() any {
		return at(a.ask("GET /network/v2.0/ports?device_id="+id, "", http.StatusOK).body, "ports", 0, "security_groups")
	}
	if at(groups(), 0) != group {
		t.Errorf("groups of the port: got %v, want %v", groups(), group)
	}
	action(`{"removeSecurityGroup":{"name":"web"}}`, http.StatusAccepted)
	action(`{"removeSecurityGroup":{"name":"web"}}`, http.StatusNotFound)
	action(`{"addSecurityGroup":{"name":"default"}}`, http.StatusAccepted)
	if at(groups(), 0) == group || at(groups(), 0) == nil {
		t.Errorf("groups of the port: got %v, want the default one", groups())
	}
	action(`{"resize":{"flavorRef":"2"}}`, http.StatusNotImplemented)
	action(`{"shelve":null}`, http.StatusAccepted)
	action(`{"unshelve":{"availability_zone":"nova"}}`, http.StatusNotImplemented)
}

// A server boots from a volume, which is made for it or there already, and goes with it if asked.
func TestBootFromVolume(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := simulator.New(simulator.Options{})
		a := newAsker(t, c)
		create := func(disks string, want int) string {
			t.Helper()
			got := a.ask("POST /compute/v2.1/servers", `{"server":{"name":"s","flavorRef":"1","imageRef":"","block_device_mapping_v2":[`+disks+`]}}`, want)
			id, _ := at(got.body, "server", "id").(string)
			return id
		}
		server := func(id string) any {
			return at(a.ask("GET /compute/v2.1/servers/"+id, "", http.StatusOK).body, "server")
		}
		image := `"source_type":"image","uuid":"` + c.ImageID() + `"`
		id := create(`{`+image+`,"destination_type":"volume","boot_index":0,"volume_size":2,"delete_on_termination":true}`, http.StatusAccepted)
		if got := at(server(id), "status"); got != "BUILD" {
			t.Errorf("while its volume is made: got %v, want BUILD", got)
		}
		time.Sleep(time.Second)
		volume, _ := at(server(id), "os-extended-volumes:volumes_attached", 0, "id").(string)
		if at(server(id), "status") != "ACTIVE" || at(server(id), "image") != "" {
			t.Errorf("got %v", server(id))
		}
		shown := at(a.ask("GET /volume/v3/volumes/"+volume, "", http.StatusOK).body, "volume")
		if at(shown, "status") != "in-use" || at(shown, "attachments", 0, "device") != "/dev/vda" || at(shown, "size") != 2.0 {
			t.Errorf("volume: got %v", shown)
		}
		a.ask("DELETE /compute/v2.1/servers/"+id, "", http.StatusNoContent)
		time.Sleep(time.Second)
		a.ask("GET /volume/v3/volumes/"+volume, "", http.StatusNotFound)

		mine := at(a.ask("POST /volume/v3/volumes", `{"volume":{"size":1,"imageRef":"`+c.ImageID()+`"}}`, http.StatusAccepted).body, "volume", "id").(string)
		there := `{"source_type":"volume","destination_type":"volume","boot_index":0,"uuid":"` + mine + `"}`
		create(there, http.StatusBadRequest) // it is being made
		time.Sleep(time.Second)
		blank := `{"source_type":"blank","destination_type":"volume","boot_index":-1,"volume_size":1}`
		id = create(there+","+blank, http.StatusAccepted)
		create(there, http.StatusBadRequest) // it is taken
		time.Sleep(time.Second)
		if at(server(id), "os-extended-volumes:volumes_attached", 0, "id") != mine || at(server(id), "os-extended-volumes:volumes_attached", 1, "id") == nil {
			t.Errorf("got %v", server(id))
		}
		a.ask("DELETE /compute/v2.1/servers/"+id, "", http.StatusNoContent)
		if got := at(a.ask("GET /volume/v3/volumes/"+mine, "", http.StatusOK).body, "volume", "status"); got != "available" {
			t.Errorf("the volume that was there: got %v, want available", got)
		}
		for _, disk := range []string{
			blank, `{` + image + `,"destination_type":"volume","boot_index":0}`, `{"source_type":"blank","destination_type":"local","boot_index":-1}`,
			`{"source_type":"blank","destination_type":"local","guest_format":"swap","boot_index":-1}`, `{"source_type":"volume","boot_index":0,"uuid":"x"}`,
			`{"source_type":"snapshot","boot_index":0,"uuid":"x"}`, `{` + image + `,"destination_type":"local","boot_index":1}`, `{"nonsense":1}`,
			`{"source_type":"volume","destination_type":"local","uuid":"x"}`, `{` + image + `,"boot_index":0,"tag":"root"}`,
		} {
			create(disk, http.StatusBadRequest)
		}
		create(`{`+image+`,"destination_type":"local","boot_index":0}`, http.StatusAccepted)
		c.FailNextVolumeWork(simulator.CreateVolume, "")
		id = create(`{`+image+`,"destination_type":"volume","boot_index":0,"volume_size":2}`, http.StatusAccepted)
		time.Sleep(time.Second)
		if got := at(server(id), "status"); got != "ERROR" {
			t.Errorf("without its volume: got %v, want ERROR", got)
		}
	})
}

func TestFlavorFilters(t *testing.T) {
	a := newAsker(t, simulator.New(simulator.Options{}))
	for query, want := range map[string]any{"minRam=4096": "3", "minDisk=100": "5", "marker=2&limit=1": "3"} {
		if got := at(a.ask("GET /compute/v2.1/flavors?"+query, "", http.StatusOK).body, "flavors", 0, "id"); got != want {
			t.Errorf("%s: got %v first, want %v", query, got, want)
		}
	}
	a.ask("GET /compute/v2.1/flavors?minRam=x", "", http.StatusBadRequest)
	a.ask("GET /compute/v2.1/flavors?marker=x", "", http.StatusBadRequest)
	a.ask("GET /compute/v2.1/flavors/detail?sort_key=name", "", http.StatusNotImplemented)
	a.ask("GET /compute/v2.1/servers?metadata=x", "", http.StatusNotImplemented)
}
