package config_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"math/big"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"underlay/pkg/config"
)

// pair makes a self-signed certificate and its key, in PEM.
func pair(t *testing.T) (cert, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &private.PublicKey, private)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalECPrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: keyDER}))
}

func TestTLSFiles(t *testing.T) {
	cert, key := pair(t)
	_, otherKey := pair(t)
	files := map[string]string{"ca": cert, "cert": cert, "key": key, "other": otherKey, "junk": marker, "empty": "", "folder/x": ""}
	for _, test := range []struct {
		name, text string
		want       []string
	}{
		{"all well", "ca-file=DIR/ca\ncert-file=DIR/cert\nkey-file=DIR/key\n", nil},
		{"missing CA", "ca-file=DIR/no\n", []string{"error cloud.conf:8: [Global] ca-file: cannot read the file: no such file or directory; check the path and its permissions"}},
		{"folder as a CA", "ca-file=DIR/folder\n", []string{"error cloud.conf:8: [Global] ca-file: cannot read the file: is a directory"}},
		{"CA without certificate", "ca-file=DIR/junk\n", []string{"error cloud.conf:8: [Global] ca-file: the file has no certificate; it has to be in PEM format"}},
		{"empty CA", "ca-file=DIR/empty\n", []string{"error cloud.conf:8: [Global] ca-file: the file has no certificate"}},
		{"key of another certificate", "cert-file=DIR/cert\nkey-file=DIR/other\n", []string{"error cloud.conf:8: [Global] cert-file: cert-file and key-file do not belong together, or are not PEM"}},
		{"missing key file", "cert-file=DIR/cert\nkey-file=DIR/no\n", []string{"error cloud.conf:9: [Global] key-file: cannot read the file"}},
		{"certificate alone", "cert-file=DIR/cert\n", []string{"error cloud.conf:1: [Global] key-file: cert-file has no key"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			env, dir := environment(t, nil, files)
			_, report := config.Read(strings.NewReader(sound+strings.ReplaceAll(test.text, "DIR", dir)), "cloud.conf", env)
			expect(t, report, dir, test.want)
		})
	}
}

// On the operator's machine the paths of the cluster's Pods lead nowhere. The files
// lie beside the cloud.conf there.
func TestFiles_BesideConfig(t *testing.T) {
	cert, key := pair(t)
	_, dir := environment(t, nil, map[string]string{
		"cloud.conf": sound + "ca-file=/nowhere/ca.crt\ncert-file=/nowhere/tls.crt\nkey-file=DIR/elsewhere/tls.key\n",
		"ca.crt":     cert, "tls.crt": cert, "elsewhere/tls.key": key, "tls.key": marker,
	})
	c, report := config.Load(filepath.Join(dir, "cloud.conf"))
	if err := report.Err(); err != nil {
		t.Fatal(err)
	}
	got := []string{c.Global.CAFile, c.Global.CertFile, c.Global.KeyFile}
	want := []string{filepath.Join(dir, "ca.crt"), filepath.Join(dir, "tls.crt"), filepath.Join(dir, "elsewhere/tls.key")}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if notes := strings.Join(lines(report, config.Note), "\n"); !strings.Contains(notes, "there is no /nowhere/ca.crt here") {
		t.Errorf("it is not said in\n%s", notes)
	}
}

// TestFiles_BesideCopy: clouds.yaml and what it names are found, for
// each cloud; a program that uses the configuration takes clouds-file as it is written.
func TestFiles_BesideCopy(t *testing.T) {
	cert, _ := pair(t)
	const entry = `{auth: {auth_url: "https://k/v3", user_id: u, password: p, project_id: p}, region_name: R, cacert: /etc/`
	_, dir := environment(t, nil, map[string]string{
		"conf/cloud.conf": "[Global]\nuse-clouds\nclouds-file=/nowhere/config/clouds.yaml\ncloud=one\n" +
			"[Global \"two\"]\nuse-clouds\nclouds-file=/nowhere/config/clouds.yaml\ncloud=two\n" +
			"[Global \"three\"]\nuse-clouds\nclouds-file=DIR/other/clouds.yaml\n" +
			"[Global \"four\"]\nuse-clouds\nclouds-file=/nowhere/else.yaml\n",
		"conf/config/clouds.yaml": `clouds: {one: ` + entry + `nowhere/ca.crt}, two: ` + entry + `nowhere/ca2/ca.crt}}`,
		"conf/clouds.yaml":        "another",
		"conf/ca.crt":             cert, "conf/ca2/ca.crt": cert,
		"other/clouds.yaml": `clouds: {three: ` + entry + `nowhere/three.crt}}`, "other/three.crt": cert,
	})
	file := filepath.Join(dir, "conf", "cloud.conf")
	report := config.Inspect(file)
	expect(t, report, dir, []string{
		`error DIR/conf/cloud.conf:14: [Global "four"] clouds-file: there is no /nowhere/else.yaml; check the path; if it is a path in the cluster's Pods, put the file next to this one`,
	})
	var got []string
	for _, p := range report.Problems {
		if _, used, ok := strings.Cut(p.Message, " here; "); ok {
			got = append(got, p.Subsection+" "+p.Key+": "+strings.TrimPrefix(used, dir+"/"))
		}
	}
	slices.Sort(got)
	want := []string{
		" ca-file: conf/ca.crt is used", " clouds-file: conf/config/clouds.yaml is used",
		"three ca-file: other/three.crt is used", "two ca-file: conf/ca2/ca.crt is used", "two clouds-file: conf/config/clouds.yaml is used",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if _, report := config.Load(file); !strings.Contains(strings.Join(lines(report, config.Error), "\n"), "[Global] clouds-file: there is no /nowhere/config/clouds.yaml; write clouds-file=PATH") {
		t.Errorf("got %v", report.Err())
	}
}

func TestFiles_Watched(t *testing.T) {
	cert, key := pair(t)
	env, dir := environment(t, nil, map[string]string{
		"ca": cert, "cert": cert, "key": key,
		"cwd/clouds.yaml": `clouds: {it: {auth: {auth_url: "https://k/v3", user_id: u, project_id: p}, cacert: DIR/ca, cert: DIR/cert, key: DIR/key}}`,
		"cwd/secure.yaml": `clouds: {it: {auth: {password: p}}}`,
	})
	got, report := config.Read(strings.NewReader("[Global]\nuse-clouds\n"), "cloud.conf", env)
	expect(t, report, dir, nil)
	var want []string
	for _, name := range []string{"cwd/clouds.yaml", "cwd/secure.yaml", "ca", "cert", "key"} {
		want = append(want, filepath.Join(dir, name))
	}
	if diff := cmp.Diff(want, got.Global.WatchFiles); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
