package migration_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"math/big"
	"testing"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"underlay/cli/migration"
)

// certificate is one of somebody.
func certificate(t *testing.T, name string) []byte {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// TestAccount_Lookup: a kubeconfig of its own says so, by a certificate or by a token.
func TestAccount_Lookup(t *testing.T) {
	here, there := certificate(t, "here"), certificate(t, "there")
	token := "x." + base64.RawURLEncoding.EncodeToString([]byte(`{"sub": "system:serviceaccount:cloud:ccm"}`)) + ".x"
	for name, tc := range map[string]struct {
		user              *clientcmdapi.AuthInfo
		authority         []byte
		namespace, wanted string
		other             string
	}{
		"a certificate":   {&clientcmdapi.AuthInfo{ClientCertificateData: certificate(t, "system:cloud-controller-manager")}, here, "", "system:cloud-controller-manager", ""},
		"a token":         {&clientcmdapi.AuthInfo{Token: token}, here, "cloud", "ccm", ""},
		"another cluster": {&clientcmdapi.AuthInfo{Token: token}, there, "cloud", "ccm", "https://there"},
		"nobody":          {&clientcmdapi.AuthInfo{Token: "opaque"}, here, "", "", ""},
		"no kubeconfig":   {nil, nil, "", "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			client := cluster(t, "gardener")
			create := func(name string, data map[string]string) {
				if _, err := client.CoreV1().ConfigMaps("shoot--a--b").Create(t.Context(), &v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}, Data: data}, metav1.CreateOptions{}); err != nil {
					t.Fatal(err)
				}
			}
			create("kube-root-ca.crt", map[string]string{"ca.crt": string(here)})
			w := find(t.Context(), t, client).Of(migration.ControllerManager)[0]
			if tc.user != nil {
				text, err := clientcmd.Write(clientcmdapi.Config{
					Clusters: map[string]*clientcmdapi.Cluster{"c": {Server: "https://there", CertificateAuthorityData: tc.authority}}, AuthInfos: map[string]*clientcmdapi.AuthInfo{"u": tc.user},
					Contexts: map[string]*clientcmdapi.Context{"x": {Cluster: "c", AuthInfo: "u"}}, CurrentContext: "x",
				})
				if err != nil {
					t.Fatal(err)
				}
				create("access", map[string]string{"kubeconfig": string(text)})
				w.Pod.Volumes = append(w.Pod.Volumes, v1.Volume{Name: "k", VolumeSource: v1.VolumeSource{ConfigMap: &v1.ConfigMapVolumeSource{LocalObjectReference: v1.LocalObjectReference{Name: "access"}}}})
				w.Container().VolumeMounts = append(w.Container().VolumeMounts, v1.VolumeMount{Name: "k", MountPath: "/var/lib/ccm"})
			}
			r, err := w.Open(t.Context(), client)
			if err != nil {
				t.Fatal(err)
			}
			subject, err := r.Account(t.Context())
			if subject.Name != tc.wanted || subject.Namespace != tc.namespace || (tc.wanted == "") != errors.Is(err, migration.ErrUnknownAccount) {
				t.Errorf("got %+v, %v; want %s/%s", subject, err, tc.namespace, tc.wanted)
			}
			if got := r.Other(t.Context()); got != tc.other {
				t.Errorf("serves %q, want %q", got, tc.other)
			}
		})
	}
}
