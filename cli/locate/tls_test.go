package locate_test

import (
	"encoding/pem"
	"net/http/httptest"
	"strings"
	"testing"

	"underlay/cli/locate"
	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
)

func TestFind_CAInPod(t *testing.T) {
	cloud := simulator.New(simulator.Options{})
	server := httptest.NewTLSServer(cloud)
	defer server.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	for file, want := range map[string]string{"/etc/config/ca.pem": "", "/etc/ssl/certs/ca-certificates.crt": "set OS_CACERT to the copy"} {
		client := kubetest.NewAPI(deployment("ccm", managerPod(inSecret)), secret(cloud.CloudConf(server.URL)+"ca-file="+file+"\n", "ca.pem", string(ca)))
		s, err := locate.Find(t.Context(), client, locate.Flags{}, machine("", nil, nil))
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Cloud.Explain(s.Cloud.Client.Check(t.Context())); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", file, err, want)
		}
	}
}
