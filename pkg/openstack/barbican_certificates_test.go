package openstack_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	gocmp "github.com/google/go-cmp/cmp"

	"underlay/internal/cloud"
	"underlay/internal/owner"
	"underlay/pkg/loadbalancer/tree"
	simulator "underlay/sandbox/openstack"
)

func TestCertificates_RoundTrip(t *testing.T) {
	w := newCloud(t, simulator.Options{}, 0)
	client := w.client
	service := owner.Service{Namespace: strings.Repeat("n", 63), Name: strings.Repeat("s", 63)}
	desired := tree.Certificate{ // the longest: Barbican takes 255 characters
		Name: owner.CertificateName(service), Owner: "underlay_cluster_0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11", Digest: strings.Repeat("a", 32),
		Secret: tree.SecretLabel(strings.Repeat("x", 253)), Issued: time.Unix(1, 0).UTC(), Expires: time.Unix(2, 0).UTC(),
	}
	w.AddSecret("a key of somebody's", []byte("key"))
	w.AddSecret(desired.Name, []byte("named alike, and none of ours"))
	for i := range 101 { // more than a page
		other := desired
		other.Name = owner.CertificateName(owner.Service{Namespace: "shop", Name: fmt.Sprint("web-", i)})
		if _, err := client.StoreCertificate(t.Context(), other, []byte("other")); err != nil {
			t.Fatal(err)
		}
	}
	ref, err := client.StoreCertificate(t.Context(), desired, []byte("file"))
	if err != nil {
		t.Fatal(err)
	}
	desired.Ref = ref
	got, err := client.StoredCertificates(t.Context(), desired.Name)
	if diff := gocmp.Diff([]tree.Certificate{desired}, got); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
	if all, err := client.StoredCertificates(t.Context(), ""); err != nil || len(all) != 102 {
		t.Errorf("of the project: got %d and %v, want 102", len(all), err)
	}
	if err := client.DeleteCertificate(t.Context(), ref); err != nil {
		t.Error(err)
	}
	if err := client.DeleteCertificate(t.Context(), ref); !errors.Is(err, cloud.ErrNotFound) {
		t.Errorf("deleted again: got %v, want that there is none", err)
	}
}
