//go:build linux

package servers_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"underlay/test/internal/api"
	"underlay/test/internal/packets"
	"underlay/test/internal/testbed"
)

// services are the types of those that the cluster and its operator call.
var services = []string{"identity", "compute", "network", "image", "block-storage", "load-balancer"}

func login(t *testing.T, user, project string) *api.Client {
	t.Helper()
	client, err := api.Login(t.Context(), http.DefaultClient, api.Account{
		AuthURL: os.Getenv("UNDERLAY_OPENSTACK"), Region: testbed.Region, Username: user, Password: os.Getenv("OS_PASSWORD"), Project: project,
	})
	must(t, err)
	return client
}

// outward changes the addresses of the APIs, which are on this machine's loopback, to those of the computer outside.
func outward(text string) string {
	return strings.ReplaceAll(text, "http://127.0.0.1:", "http://"+testbed.OutsideAddress+":")
}

// serveOutside makes the APIs reachable from the external network, as those of a public cloud are.
func serveOutside(t *testing.T, outside packets.Host, client *api.Client) {
	t.Helper()
	for _, service := range services {
		endpoint, err := url.Parse(client.Endpoint(service))
		must(t, err)
		proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: endpoint.Scheme, Host: endpoint.Host})
		proxy.ModifyResponse = turnOutward
		server := &httptest.Server{Config: &http.Server{Handler: proxy}}
		must(t, outside.Within(func() (err error) {
			server.Listener, err = new(net.ListenConfig).Listen(t.Context(), "tcp", testbed.OutsideAddress+":"+endpoint.Port())
			return err
		}))
		server.Start()
		t.Cleanup(server.Close)
	}
}

func turnOutward(response *http.Response) error {
	body, err := io.ReadAll(response.Body)
	response.Body.Close()
	body = []byte(outward(string(body)))
	response.Body = io.NopCloser(bytes.NewReader(body))
	response.Header.Set("Content-Length", strconv.Itoa(len(body)))
	return err
}

// object is what the lab reads of any object in the cloud.
type object struct {
	ID, Name, Status string
	Tags             []string
	Routes           []struct{ Destination string }
	Groups           []json.RawMessage            `json:"security_groups"`
	Pairs            []map[string]json.RawMessage `json:"allowed_address_pairs"`
	NameServers      []string                     `json:"dns_nameservers"`
	Keypair          struct{ Name string }
}

// list returns the objects under a key of an answer.
func list(t *testing.T, client *api.Client, service, path, key string) []object {
	t.Helper()
	var answer map[string]json.RawMessage
	must(t, client.Do(context.Background(), http.MethodGet, service, path, nil, &answer))
	var objects []object
	must(t, json.Unmarshal(answer[key], &objects))
	return objects
}

// contents names all that the project and its user have, but the group that Neutron gives to every project.
func contents(t *testing.T, client *api.Client) []string {
	t.Helper()
	own := "?project_id=" + client.ProjectID
	var found []string
	for _, kind := range []struct{ service, path, key string }{
		{"identity", "/users/" + client.UserID + "/application_credentials", "application_credentials"},
		{"compute", "/servers", "servers"},
		{"compute", "/os-keypairs", "keypairs"},
		{"network", "/v2.0/networks" + own, "networks"},
		{"network", "/v2.0/subnets" + own, "subnets"},
		{"network", "/v2.0/routers" + own, "routers"},
		{"network", "/v2.0/ports" + own, "ports"},
		{"network", "/v2.0/floatingips" + own, "floatingips"},
		{"network", "/v2.0/security-groups" + own, "security_groups"},
		{"load-balancer", "/v2/lbaas/loadbalancers", "loadbalancers"},
		{"block-storage", "/volumes", "volumes"},
		{"block-storage", "/snapshots", "snapshots"},
	} {
		for _, o := range list(t, client, kind.service, kind.path, kind.key) {
			if kind.key != "security_groups" || o.Name != "default" {
				found = append(found, kind.key+" "+o.Name+o.Keypair.Name+" "+o.ID)
			}
		}
	}
	slices.Sort(found)
	return found
}
