package alerts

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/kubernetes"

	"underlay/internal/testing/cloudtest"
	"underlay/pkg/config"
	"underlay/pkg/openstack/session"
	"underlay/pkg/volumes/controller"
	simulator "underlay/sandbox/openstack"
)

// cluster has three servers and one of the two programs.
type cluster struct {
	t       *testing.T
	cloud   *cloudtest.Cloud
	servers []simulator.Server
	// outages maps the first segment of a service's path to the status that its proxy returns, or to hangs.
	outages      sync.Map
	accessRules  []simulator.AccessRule
	credentialID string
	// clusterCIDR is the controller manager's --cluster-cidr.
	clusterCIDR string
	// certificateAge is how long ago the certificates from newCertificate became valid.
	certificateAge time.Duration

	api    kubernetes.Interface
	driver *controller.Service
}

const (
	hangs     = 0
	maxRoutes = 5
)

func newCluster(t *testing.T) *cluster {
	c := &cluster{t: t, clusterCIDR: "10.244.0.0/16", cloud: cloudtest.New(simulator.Options{MaxRoutes: maxRoutes})}
	for i := range 3 {
		c.servers = append(c.servers, c.cloud.Boot(fmt.Sprint("node-", i)))
	}
	return c
}

// RoundTrip implements http.RoundTripper.
func (c *cluster) RoundTrip(r *http.Request) (*http.Response, error) {
	switch status, down := c.outages.Load(strings.Split(r.URL.Path, "/")[1]); {
	case !down:
		return c.cloud.Transport().RoundTrip(r)
	case status == hangs:
		<-r.Context().Done()
		return nil, r.Context().Err()
	default:
		return &http.Response{StatusCode: status.(int), Header: http.Header{}, Body: http.NoBody, Request: r}, nil
	}
}

// configure returns the configuration for a credential with the access rules of these files.
func (c *cluster) configure(ruleFiles ...string) (*config.Config, session.Options) {
	for _, file := range ruleFiles {
		var rules []simulator.AccessRule
		must(c.t, json.Unmarshal(readFile(c.t, filepath.Join(os.Getenv("UNDERLAY_ROOT"), file)), &rules))
		c.accessRules = append(c.accessRules, rules...)
	}
	c.rotateCredential()
	load := func() *config.Config {
		cfg, report := config.Read(strings.NewReader(string(readFile(c.t, "cloud.conf"))), "cloud.conf", config.Env{})
		must(c.t, report.Err())
		// A watch of the kernel would stop virtual time. With a missing directory, the session polls instead.
		cfg.Global.WatchFiles = []string{"cloud.conf", "missing/file"}
		return cfg
	}
	return load(), session.Options{Transport: c, Reload: func() (config.Global, error) { return load().Global, nil }}
}

func (c *cluster) rotateCredential() {
	credential := c.cloud.AddApplicationCredential(simulator.ApplicationCredentialSpec{AccessRules: c.accessRules})
	c.credentialID = credential.ID
	must(c.t, os.WriteFile("cloud.new", fmt.Appendf(nil, `[Global]
auth-url=%s
application-credential-id=%s
application-credential-secret=%q
[Route]
[LoadBalancer]
manage-security-groups=true
`, simulator.IdentityURL(simulator.Endpoint), credential.ID, credential.Secret), 0o600))
	must(c.t, os.Rename("cloud.new", "cloud.conf"))
}

func sleep(minutes int) { time.Sleep(time.Duration(minutes) * time.Minute) }
