package oci_test

import (
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"

	"underlay/hack/oci"
)

// A registry with a DNS name can redirect requests for its blobs to object storage that has only an IP address.
func TestPush_StorageAtPrivateAddress(t *testing.T) {
	t.Setenv("DOCKER_CONFIG", t.TempDir())
	handler := registry.New(registry.Logger(log.New(io.Discard, "", 0)))
	storage := httptest.NewServer(handler)
	defer storage.Close()
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodHead && strings.Contains(r.URL.Path, "/blobs/sha256:") {
			http.Redirect(w, r, storage.URL+r.URL.Path, http.StatusTemporaryRedirect)
			return
		}
		handler.ServeHTTP(w, r)
	}))
	defer front.Close()
	ref := strings.Replace(front.URL, "http://127.0.0.1", "localhost", 1) + "/team/ccm:v1"
	target, err := oci.NewTarget(ref, true)
	check(t, err)
	_, err = target.Push(t.Context(), oci.Image{Ref: ref, Architecture: "amd64", Files: []oci.File{{Path: "/a", Content: []byte("a"), Mode: 0o644}}})
	check(t, err)
}
