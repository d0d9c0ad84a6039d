package session

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"

	"underlay/internal/smallfile"
	"underlay/pkg/config"
)

// newBase creates the network transport: verified TLS of 1.2 or newer, with the CA and client certificate of the
// configuration, as they are on disk now.
func newBase(g config.Global) (*http.Transport, error) {
	settings, err := tlsSettings(g)
	if err != nil {
		return nil, err
	}
	dialer := &net.Dialer{Timeout: 10 * time.Second, KeepAlive: 30 * time.Second}
	return &http.Transport{
		Proxy:                 http.ProxyFromEnvironment,
		DialContext:           dialer.DialContext,
		TLSClientConfig:       settings,
		TLSHandshakeTimeout:   10 * time.Second,
		ForceAttemptHTTP2:     true,
		MaxIdleConnsPerHost:   32,
		IdleConnTimeout:       90 * time.Second,
		ExpectContinueTimeout: time.Second,
		// All calls to a host share one HTTP/2 connection, and a request without a response does not close it. Without
		// pings, a connection that a firewall has dropped would be used for a quarter of an hour.
		HTTP2: &http.HTTP2Config{SendPingTimeout: 15 * time.Second, PingTimeout: 10 * time.Second},
	}, nil
}

func tlsSettings(g config.Global) (*tls.Config, error) {
	settings := &tls.Config{MinVersion: tls.VersionTLS12, InsecureSkipVerify: g.TLSInsecure}
	if g.CAFile != "" {
		pem, err := smallfile.Read(g.CAFile)
		if err != nil {
			return nil, fmt.Errorf("read ca-file: %w", err)
		}
		settings.RootCAs = x509.NewCertPool()
		if !settings.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("read ca-file %s: no PEM certificate in it", g.CAFile)
		}
	}
	switch {
	case g.CertFile != "" && g.KeyFile != "":
		pair, err := readKeyPair(g.CertFile, g.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("read cert-file and key-file: %w", err)
		}
		settings.Certificates = []tls.Certificate{pair}
	case g.CertFile != "" || g.KeyFile != "":
		return nil, errors.New("read client certificate: cert-file and key-file must be set together")
	}
	return settings, nil
}

func readKeyPair(certFile, keyFile string) (tls.Certificate, error) {
	cert, certErr := smallfile.Read(certFile)
	key, keyErr := smallfile.Read(keyFile)
	if err := errors.Join(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	return tls.X509KeyPair(cert, key)
}
