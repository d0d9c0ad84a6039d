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

	"underlay/internal/snapshot"
	"underlay/pkg/loadbalancer/tree"
)

// certificate is what the load balancer shows to clients.
type certificate struct {
	name  string
	until time.Time
}

var errNoCertificate = errors.New("no certificate")

// certificates connects, as a client does, to the ports where TLS ends at the load balancer.
// Barbican, which has the certificates, may not be read with the rights of cloud.conf.
func (r *Reader) certificates(ctx context.Context, f *serviceFacts) map[int]*snapshot.Future[certificate] {
	all := map[int]*snapshot.Future[certificate]{}
	if len(f.service.Status.LoadBalancer.Ingress) == 0 || r.OnlyAPIs {
		return all
	}
	ingress, name := f.service.Status.LoadBalancer.Ingress[0], f.hostname()
	for _, key := range f.keys() {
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
	return certificate{name: cmp.Or(strings.Join(shown[0].DNSNames, ", "), shown[0].Subject.CommonName), until: shown[0].NotAfter}, nil
}
