package metadata

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// The addresses of the metadata service. Neutron serves the second from Victoria on.
const (
	ipv4Address = "169.254.169.254"
	ipv6Address = "fe80::a9fe:a9fe"
)

// headStart is how long to wait for the IPv4 address before trying IPv6 too, unless the request fails earlier. On a
// node without IPv4, that request may get no response at all.
const headStart = 2 * time.Second

// maxResponseBytes bounds how much of a response is read.
const maxResponseBytes = 1 << 20

// service returns the first valid answer of the metadata service: at the configured URL, or else at
// its IPv4 address or at its IPv6 address on any of the server's networks.
func (r *Reader) service(ctx context.Context) (document, error) {
	if r.options.URL != "" {
		return r.get(ctx, r.options.URL)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		doc document
		err error
	}
	zones := r.uplinks()
	answers, ipv4Failed := make(chan answer, 1+len(zones)), make(chan struct{})
	go func() {
		doc, err := r.get(ctx, serviceURL(ipv4Address))
		answers <- answer{doc, err}
		if err != nil {
			close(ipv4Failed)
		}
	}()
	for _, zone := range zones {
		go func() {
			select {
			case <-ipv4Failed:
			case <-time.After(headStart):
			case <-ctx.Done():
			}
			doc, err := r.get(ctx, serviceURL("["+ipv6Address+"%"+zone+"]"))
			answers <- answer{doc, err}
		}()
	}
	var errs []error
	for range cap(answers) {
		a := <-answers
		if a.err == nil {
			return a.doc, nil
		}
		errs = append(errs, a.err)
	}
	return document{}, errors.Join(errs...)
}

func serviceURL(host string) string {
	return (&url.URL{Scheme: "http", Host: host, Path: "/" + file}).String()
}

func (r *Reader) get(ctx context.Context, address string) (document, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return document{}, err
	}
	answer, err := r.client.Do(request)
	if err != nil {
		return document{}, err
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode != http.StatusOK {
		return document{}, fmt.Errorf("GET %s: %s", address, answer.Status)
	}
	text, err := io.ReadAll(io.LimitReader(answer.Body, maxResponseBytes))
	if err != nil {
		return document{}, fmt.Errorf("GET %s: %w", address, err)
	}
	return parse(text)
}

// uplinks returns the interfaces on which to try the IPv6 address. They must have a link-local address, and either be
// network cards or have a default route, as a bridge or bond over a network card does. The other interfaces lead to
// Pods, which must not be able to supply the node's identity. They are used only if the machine has neither a network
// card nor a default route, which means that it is a container.
func (r *Reader) uplinks() []string {
	all, _ := net.Interfaces()
	all = slices.DeleteFunc(all, func(i net.Interface) bool { return i.Flags&net.FlagUp == 0 || i.Flags&net.FlagLoopback != 0 })
	routed := defaultRoutes()
	outward := slices.DeleteFunc(slices.Clone(all), func(i net.Interface) bool {
		_, err := os.Stat(filepath.Join(r.options.Sys, "class", "net", i.Name, "device"))
		return err != nil && !slices.Contains(routed, i.Name)
	})
	if len(outward) == 0 {
		outward = all
	}
	var names []string
	for _, i := range outward {
		addresses, _ := i.Addrs()
		if slices.ContainsFunc(addresses, isLinkLocalIPv6) {
			names = append(names, i.Name)
		}
	}
	return names
}

func isLinkLocalIPv6(a net.Addr) bool {
	prefix, err := netip.ParsePrefix(a.String())
	return err == nil && prefix.Addr().Is6() && prefix.Addr().IsLinkLocalUnicast()
}

// defaultRoutes returns the interfaces that have a default route for IPv6. A line of the table has the
// length of the destination's prefix in its second field, and the interface in its tenth.
func defaultRoutes() []string {
	table, _ := os.ReadFile("/proc/net/ipv6_route")
	var names []string
	for line := range strings.Lines(string(table)) {
		if fields := strings.Fields(line); len(fields) == 10 && fields[1] == "00" {
			names = append(names, fields[9])
		}
	}
	return names
}
