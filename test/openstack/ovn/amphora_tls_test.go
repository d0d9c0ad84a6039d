//go:build linux

package ovn_test

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
)

// Kinds of keys.
const (
	goodKey    = "P-256"
	weakKey    = "RSA 1024"
	edwardsKey = "Ed25519"
)

// issue writes a Secret with a certificate for the host SECRET.test. Its common name tells it from others.
func (l *lab) issue(secret, commonName, kind string) {
	l.t.Helper()
	check := func(err error) {
		l.t.Helper()
		if err != nil {
			l.t.Fatal(err)
		}
	}
	var key crypto.Signer
	var err error
	switch kind {
	case weakKey:
		key, err = rsa.GenerateKey(rand.Reader, 1024)
	case edwardsKey:
		_, key, err = ed25519.GenerateKey(rand.Reader)
	default:
		key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	check(err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: pkix.Name{CommonName: commonName}, DNSNames: []string{secret + ".test"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 3, 0),
	}
	public, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	check(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	check(err)
	object := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: secret}, Type: corev1.SecretTypeTLS, Data: map[string][]byte{
		corev1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}),
		corev1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}}
	secrets := l.Client.CoreV1().Secrets(metav1.NamespaceDefault)
	if _, err = secrets.Update(l.t.Context(), object, metav1.UpdateOptions{}); apierrors.IsNotFound(err) {
		_, err = secrets.Create(l.t.Context(), object, metav1.CreateOptions{})
	}
	check(err)
}

// createTLS makes a Service with plain TCP at port 80 and TLS at 443, and the right to read its Secrets.
func (l *lab) createTLS(name string, secrets ...string) {
	l.t.Helper()
	rbac, meta := l.Client.RbacV1(), metav1.ObjectMeta{Name: name}
	kubetest.Create(l.t, rbac.Roles(metav1.NamespaceDefault), &rbacv1.Role{ObjectMeta: meta, Rules: []rbacv1.PolicyRule{
		{APIGroups: []string{""}, Resources: []string{"secrets"}, ResourceNames: secrets, Verbs: []string{"get", "list", "watch"}},
	}})
	kubetest.Create(l.t, rbac.RoleBindings(metav1.NamespaceDefault), &rbacv1.RoleBinding{
		ObjectMeta: meta, RoleRef: rbacv1.RoleRef{Kind: "Role", Name: name},
		Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: metav1.NamespaceSystem, Name: "cloud-controller-manager"}},
	})
	l.create(name, annotated("port.443.protocol", "terminated-https", "port.443.tls-secrets", strings.Join(secrets, ",")), 80, 443)
}

// tlsClient asks a Service for the host of a Secret.
func (l *lab) tlsClient(service, secret string) client {
	l.t.Helper()
	c := l.client(service, 443)
	c.serverName = secret + ".test"
	return c
}

// renewal begins without the default certificate, without which HAProxy speaks no TLS at all.
func renewal(l *lab) {
	l.issue("api", "api 1", goodKey)
	l.createTLS("renewed", "web", "api")
	web, api := l.tlsClient("renewed", "web"), l.tlsClient("renewed", "api")
	l.answers(api, "api 1")
	onlyAPI := l.watch("api", api.request)
	l.issue("web", "web 1", goodKey)
	l.answers(web, "web 1")
	onlyWeb := l.watch("web", web.request)
	l.issue("web", "web 2", goodKey)
	l.issue("api", "api 2", goodKey)
	l.answers(web, "web 2")
	l.answers(api, "api 2")
	l.settled()
	onlyWeb("web 1", "web 2")
	onlyAPI("api 1", "api 2")
}

// followsNodes checks that a change of the nodes arrives at HAProxy.
func (l *lab) followsNodes(service string) {
	l.t.Helper()
	plain := l.client(service, 80)
	func() {
		defer l.exclude("node-3")()
		l.answers(plain, "node-1", "node-2")
	}()
	l.answers(plain, allNodes...)
}

// refusedKeys: Octavia's API refuses Ed25519, and HAProxy RSA below 2048 bits.
func refusedKeys(l *lab) {
	l.issue("shop", "good", goodKey)
	l.createTLS("keys", "shop")
	shop := l.tlsClient("keys", "shop")
	l.answers(shop, "good")
	only := l.watch("the certificate", shop.request)
	for kind, word := range map[string]string{weakKey: "1024", edwardsKey: "Ed25519"} {
		l.issue("shop", kind, kind)
		l.warned("keys", word, balancerTime)
	}
	l.followsNodes("keys") // which Octavia cannot do without the last good certificate in Barbican
	if got := l.events("keys", "Normal CertificateReplaced"); len(got) > 0 {
		l.t.Errorf("got %q, though nothing was replaced", got)
	}
	l.issue("shop", "good again", goodKey)
	l.answers(shop, "good again")
	only("good", "good again")
}

// refusedCiphers: Octavia's API accepts them, and then no configuration of the amphora is valid.
func refusedCiphers(l *lab) {
	l.issue("blog", "good", goodKey)
	l.createTLS("ciphers", "blog")
	blog := l.tlsClient("ciphers", "blog")
	l.answers(blog, "good")
	id, only := l.balancerID("ciphers"), l.watch("TLS", blog.request)
	l.edit("ciphers", annotated("tls-ciphers", "ECDHE-RSA-AES256-GCM-SHA348"))
	l.warned("ciphers", "443", balancerTime)
	l.followsNodes("ciphers")
	l.issue("blog", "renewed", goodKey)
	l.edit("ciphers", annotated("tls-ciphers", ""))
	l.answers(blog, "renewed")
	l.settled()
	only("good", "renewed")
	if got := l.balancerID("ciphers"); got != id {
		l.t.Errorf("got load balancer %s, want %s as before", got, id)
	}
}
