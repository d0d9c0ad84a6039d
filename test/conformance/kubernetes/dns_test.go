//go:build linux

package kubernetes

import (
	"bytes"
	"net"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// serveDNS tells pods the cluster IPs of Services until the test ends. The lab needs Options.ClusterDNS.
func (c *cluster) serveDNS() {
	c.t.Helper()
	socket, err := net.ListenPacket("udp4", ":53")
	must(c.t, err)
	c.t.Cleanup(func() { socket.Close() })
	go func() {
		query := make([]byte, 512)
		for {
			n, client, err := socket.ReadFrom(query)
			if err != nil {
				return
			}
			socket.WriteTo(dnsResponse(query[:n], c.clusterIP), client)
		}
	}()
}

// clusterIP returns the address of SERVICE.NAMESPACE.svc.cluster.local, or nil.
func (c *cluster) clusterIP(labels []string) net.IP {
	if len(labels) < 2 || strings.Join(labels[2:], ".") != "svc.cluster.local" {
		return nil
	}
	service, err := c.Client.CoreV1().Services(labels[1]).Get(c.t.Context(), labels[0], metav1.GetOptions{})
	if err != nil {
		return nil
	}
	return net.ParseIP(service.Spec.ClusterIP).To4()
}

// dnsResponse answers the first question of a query with one A record or none (RFC 1035, section 4.1).
// It returns nil for a query that is cut short.
func dnsResponse(query []byte, lookup func(labels []string) net.IP) []byte {
	const header = 12
	typeA := []byte{0, 0, 1, 0, 1} // the end of a name, the type A and the class IN
	var labels []string
	at := header
	for ; at < len(query) && query[at] != 0; at += 1 + int(query[at]) {
		labels = append(labels, string(query[at+1:min(len(query), at+1+int(query[at]))]))
	}
	if at+len(typeA) > len(query) {
		return nil
	}
	question := query[header : at+len(typeA)]
	var answers byte
	var record []byte
	if ip := lookup(labels); ip != nil && bytes.HasSuffix(question, typeA) {
		answers, record = 1, slices.Concat(question, []byte{0, 0, 0, 0, 0, net.IPv4len}, ip) // a TTL of 0
	}
	return slices.Concat(query[:2], []byte{0x85, 0x80, 0, 1, 0, answers, 0, 0, 0, 0}, question, record) // authoritative, no error
}
