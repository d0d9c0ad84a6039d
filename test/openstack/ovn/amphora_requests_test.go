//go:build linux

package ovn_test

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"underlay/test/internal/packets"
)

// backend answers HTTP at an address with the host's name, until the test ends. It keeps connections
// open, and takes a header of the PROXY protocol's first version, whose client it adds to the answer.
// A request for /only/NAME gets 202 from the host of that name, and 404 from the others.
func backend(t *testing.T, h packets.Host, address string, healthy func() bool) net.Addr {
	t.Helper()
	return tlsBackend(t, h, address, healthy, nil)
}

// tlsBackend is a backend that speaks TLS, unless secure is nil.
func tlsBackend(t *testing.T, h packets.Host, address string, healthy func() bool, secure *tls.Config) net.Addr {
	t.Helper()
	var listener net.Listener
	if err := h.Within(func() (err error) {
		listener, err = net.Listen("tcp", address)
		return err
	}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	if secure != nil {
		listener = tls.NewListener(listener, secure)
	}
	serve := func(conn net.Conn) {
		defer conn.Close()
		in, answer := bufio.NewReader(conn), h.Name
		if begin, _ := in.Peek(len("PROXY")); string(begin) == "PROXY" {
			var family, client string
			header, _ := in.ReadString('\n')
			_, _ = fmt.Sscanf(header, "PROXY %s %s", &family, &client) // a wrong one shows in the answer
			answer += " for " + client
		}
		for request, err := http.ReadRequest(in); err == nil; request, err = http.ReadRequest(in) {
			status := "200 OK"
			switch name, only := strings.CutPrefix(request.URL.Path, "/only/"); {
			case !healthy():
				status = "503 Service Unavailable"
			case only && name == h.Name:
				status = "202 Accepted"
			case only:
				status = "404 Not Found"
			}
			_, _ = fmt.Fprintf(conn, "HTTP/1.1 %s\r\nContent-Length: %d\r\n\r\n%s", status, len(answer), answer) // the client says if it comes
		}
	}
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go serve(conn)
		}
	}()
	return listener.Addr()
}

// client sends requests from a host to an address and port.
type client struct {
	on packets.Host
	to string
	// from is its own address; the zero value leaves that to the kernel.
	from netip.Addr
	// serverName makes it speak TLS. The answer is then the common name of the certificate.
	serverName string
	// timeout replaces requestTime, unless it is zero.
	timeout time.Duration
}

// client is one outside, of a port of a Service, once that has an address.
func (l *lab) client(service string, port int) client {
	l.t.Helper()
	return client{on: l.away, to: fmt.Sprint(l.Address(service), ":", port)}
}

// requestTime is how long a request may take: enough for two packets that are lost.
const requestTime = 5 * time.Second

// failed is the answer to a request that got none.
const failed = "no answer"

// connect opens a connection, and returns what sends a request over it.
func (c client) connect() (request func() string, hangUp func()) {
	timeout := cmp.Or(c.timeout, requestTime)
	dialer := net.Dialer{Timeout: timeout}
	if c.from.IsValid() {
		dialer.LocalAddr = &net.TCPAddr{IP: c.from.AsSlice()}
	}
	var conn net.Conn
	if err := c.on.Within(func() (err error) {
		conn, err = dialer.Dial("tcp", c.to)
		return err
	}); err != nil {
		return func() string { return failed }, func() {}
	}
	if c.serverName != "" {
		conn = tls.Client(conn, &tls.Config{ServerName: c.serverName, InsecureSkipVerify: true}) // the caller looks at the certificate
	}
	in := bufio.NewReader(conn)
	return func() string {
		_ = conn.SetDeadline(time.Now().Add(timeout))
		_, _ = io.WriteString(conn, "GET / HTTP/1.1\r\nHost: test\r\n\r\n") // reading fails too then
		response, err := http.ReadResponse(in, nil)
		if err != nil {
			return failed
		}
		body, err := io.ReadAll(response.Body)
		if err != nil || response.StatusCode != http.StatusOK {
			return failed
		}
		if secure, ok := conn.(*tls.Conn); ok {
			return secure.ConnectionState().PeerCertificates[0].Subject.CommonName
		}
		return string(body)
	}, func() { _ = conn.Close() }
}

// request sends one on a connection of its own.
func (c client) request() string {
	request, hangUp := c.connect()
	defer hangUp()
	return request()
}

// answers waits until nine requests in a row get exactly these answers.
func (l *lab) answers(c client, want ...string) {
	l.t.Helper()
	l.answersWithin(balancerTime, c, want...)
}

func (l *lab) answersWithin(within time.Duration, c client, want ...string) {
	l.t.Helper()
	var got []string
	for until := time.Now().Add(within); time.Now().Before(until); time.Sleep(500 * time.Millisecond) {
		seen := map[string]bool{}
		for i := 0; i < 9 && !seen[failed]; i++ {
			seen[c.request()] = true
		}
		if got = slices.Sorted(maps.Keys(seen)); slices.Equal(got, want) {
			return
		}
	}
	l.t.Fatalf("%s after %s: got %q, want %q", c.to, within, got, want)
}

// watch sends requests until the returned function is called, which checks that each has got one
// of the answers that it is given.
func (l *lab) watch(what string, request func() string) (only func(want ...string)) {
	ctx, stop := context.WithCancel(l.t.Context())
	times := map[string][]string{}
	var sending sync.WaitGroup
	send := func() {
		at, answer := time.Now().Format(time.TimeOnly), request()
		times[answer] = append(times[answer], at)
	}
	send() // before the caller changes anything
	sending.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			send()
		}
	})
	return func(want ...string) {
		l.t.Helper()
		stop()
		sending.Wait()
		for answer, at := range times {
			if !slices.Contains(want, answer) {
				l.t.Errorf("%s: got %q %d times from %s to %s, want only %s", what, answer, len(at), at[0], at[len(at)-1], strings.Join(want, ", "))
			}
		}
	}
}
