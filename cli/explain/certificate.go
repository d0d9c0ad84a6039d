package explain

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"underlay/cli/snapshot"
	"underlay/pkg/loadbalancer/tree"
)

// certificate describes the TLS certificate that the load balancer presents to clients.
type certificate struct {
	name     string
	notAfter time.Time
}

var errNoCertificate = errors.New("no certificate")

// readCertificates reads the certificate of each port that terminates TLS at the load balancer. It connects as a client,
// because the credentials in cloud.conf may not be allowed to read the certificates from Barbican.
func (r *Reader) readCertificates(ctx context.Context, f *serviceFacts) map[int]*snapshot.Future[certificate] {
	all := map[int]*snapshot.Future[certificate]{}
	if len(f.service.Status.LoadBalancer.Ingress) == 0 || r.OnlyAPIs {
		return all
	}
	ingress, name := f.service.Status.LoadBalancer.Ingress[0], f.hostname()
	for _, key := range f.listenerKeys() {
		l := f.listener(key)
		if l == nil || l.Protocol != tree.TerminatedHTTPS {
			continue
		}
		port := l.Port
		all[port] = snapshot.Begin(ctx, func(ctx context.Context) (certificate, error) {
			return r.readCertificate(ctx, cmp.Or(ingress.IP, ingress.Hostname), port, name)
		})
	}
	return all
}

func (r *Reader) readCertificate(ctx context.Context, address string, port int, name string) (certificate, error) {
	ctx, cancel := context.WithTimeout(ctx, clientTimeout)
	defer cancel()
	dial := r.Dial
	if dial == nil {
		dial = (&net.Dialer{}).DialContext
	}
	conn, err := dial(ctx, "tcp", net.JoinHostPort(address, strconv.Itoa(port)))
	if err != nil {
		return certificate{}, fmt.Errorf("connect: %w", err)
	}
	defer func() { _ = conn.Close() }()
	// The certificate is only inspected and no data is sent, so trust does not matter.
	client := tls.Client(conn, &tls.Config{ServerName: name, InsecureSkipVerify: true, MinVersion: tls.VersionTLS10})
	if err := client.HandshakeContext(ctx); err != nil {
		return certificate{}, fmt.Errorf("begin TLS: %w", err)
	}
	shown := client.ConnectionState().PeerCertificates
	if len(shown) == 0 {
		return certificate{}, errNoCertificate
	}
	return certificate{name: cmp.Or(strings.Join(shown[0].DNSNames, ", "), shown[0].Subject.CommonName), notAfter: shown[0].NotAfter}, nil
}
