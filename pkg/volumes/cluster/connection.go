package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"

	"underlay/internal/smallfile"
)

// connection has the address of the API server and the credentials for it.
type connection struct {
	url    string // without a slash at its end
	tls    *tls.Config
	proxy  func(*http.Request) (*url.URL, error) // nil: none
	header http.Header
	exec   *execConfig // the credential plugin; nil if tls and header have the credentials
}

// connection returns the current address and credentials, including those of an exec plugin.
func (r *Client) connection(ctx context.Context) (connection, error) {
	if len(r.options.Kubeconfig) == 0 {
		return r.options.fromPod()
	}
	a, err := r.options.fromKubeconfig()
	if err != nil || a.exec == nil {
		return a, err
	}
	given, err := r.plugin.credentials(ctx, a.exec)
	if err != nil {
		return connection{}, err
	}
	if given.token != "" {
		a.header.Set("Authorization", "Bearer "+given.token)
	}
	if given.certificate != nil {
		a.tls.Certificates = []tls.Certificate{*given.certificate}
	}
	return a, nil
}

func (a connection) httpClient() *http.Client {
	refuse := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &http.Client{
		Transport:     &http.Transport{TLSClientConfig: a.tls, Proxy: a.proxy, TLSHandshakeTimeout: timeout},
		CheckRedirect: refuse,
	}
}

// fromPod returns the connection with the service account of this Pod. It uses no proxy and no
// plain HTTP, so that only the API server gets the token.
func (o Options) fromPod() (connection, error) {
	a := connection{tls: &tls.Config{MinVersion: tls.VersionTLS12}, header: http.Header{}}
	if o.Folder != "" && !strings.HasPrefix(o.URL, "http://") {
		token, err := smallfile.Read(filepath.Join(o.Folder, "token"))
		if err != nil {
			return connection{}, fmt.Errorf("read the service account's token: %w", err)
		}
		a.header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
		ca, err := smallfile.Read(filepath.Join(o.Folder, "ca.crt"))
		if err != nil {
			return connection{}, fmt.Errorf("read the API server's CA: %w", err)
		}
		if a.tls.RootCAs, err = certPool(ca); err != nil {
			return connection{}, fmt.Errorf("read the API server's CA: ca.crt %w", err)
		}
	}
	var err error
	a.url, err = serverURL(o.URL, o.Folder != "")
	return a, err
}

func certPool(pem []byte) (*x509.CertPool, error) {
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(pem) {
		return nil, errors.New("holds no certificate")
	}
	return roots, nil
}

// serverURL normalizes the address of the API server. As for kubectl, an address without a scheme
// is HTTPS if secure is set, which means that the certificate can be verified.
func serverURL(server string, secure bool) (string, error) {
	if !strings.Contains(server, "://") {
		scheme := "http://"
		if secure {
			scheme = "https://"
		}
		server = scheme + server
	}
	u, err := url.Parse(server)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" { // not quoted: it may contain a password
		return "", errors.New("the API server's address is not a URL such as https://10.96.0.1:6443")
	}
	u.RawQuery, u.Fragment = "", ""
	return strings.TrimRight(u.String(), "/"), nil
}
