package app

import (
	"bytes"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta/testrestmapper"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apiserver/pkg/endpoints/request"
	"k8s.io/client-go/kubernetes/scheme"

	"underlay/internal/testing/tooltest"
)

var blue = tooltest.Blue

// run runs a command line as a script does.
func run(t *testing.T, args ...string) (code int, out string) {
	t.Helper()
	var printed bytes.Buffer
	code = Run(t.Context(), args, &printed, &printed)
	return code, printed.String()
}

// serveKubeconfig serves the cluster's objects for reading, and returns a kubeconfig whose context prod leads there. No
// context is the current one.
func serveKubeconfig(t *testing.T, w *tooltest.Living) string {
	t.Helper()
	requests := &request.RequestInfoFactory{APIPrefixes: sets.NewString("api", "apis"), GrouplessAPIPrefixes: sets.NewString("api")}
	kinds := testrestmapper.TestOnlyStaticRESTMapper(scheme.Scheme)
	api := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		asked, _ := requests.NewRequestInfo(r)
		resource := schema.GroupVersionResource{Group: asked.APIGroup, Version: asked.APIVersion, Resource: asked.Resource}
		if asked.Resource == "namespaces" {
			asked.Namespace = ""
		}
		kind, _ := kinds.KindFor(resource)
		found, err := w.Kube.Tracker().List(resource, kind, asked.Namespace)
		if asked.Verb == "get" {
			found, err = w.Kube.Tracker().Get(resource, asked.Namespace, asked.Name)
		}
		if err != nil {
			http.NotFound(out, r)
			return
		}
		out.Header().Set("Content-Type", "application/json")
		json.NewEncoder(out).Encode(found)
	}))
	t.Cleanup(api.Close)
	return w.WriteFile("kubeconfig", `{"apiVersion": "v1", "kind": "Config",
		"clusters": [{"name": "x", "cluster": {"server": "`+api.URL+`"}}], "contexts": [{"name": "prod", "context": {"cluster": "x"}}]}`)
}
