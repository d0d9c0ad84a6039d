package probe

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"net/url"
	"strconv"
	"sync"
	"syscall"
	"time"
)

const (
	// maxPacket is the largest IP packet.
	maxPacket = 65535
	// attemptsPerTimeout is the number of intervals into which a timeout is divided for retries.
	attemptsPerTimeout = 10
	// sizesPerRound is how many sizes one round of the search for the largest packet tries.
	sizesPerRound = 16
)

// retry calls try until it succeeds or the timeout ends, because a network plugin may need a moment to set up a new
// pod. It returns "" after a success. Otherwise it returns the last failure other than Timeout, because that says more,
// or Timeout if there was no other.
func retry(ctx context.Context, timeout time.Duration, try func(context.Context) error) Failure {
	return retryWith(ctx, timeout, failureOf, try)
}

// retryWith is like retry, but uses classify to turn errors into failures.
func retryWith(ctx context.Context, timeout time.Duration, classify func(error) Failure, try func(context.Context) error) Failure {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	failure := Timeout
	for {
		err := try(ctx)
		if err == nil {
			return ""
		}
		if now := classify(err); now != Timeout {
			failure = now
		}
		select {
		case <-ctx.Done():
			return failure
		case <-time.After(timeout / attemptsPerTimeout):
		}
	}
}

func failureOf(err error) Failure {
	var name *net.DNSError
	switch {
	case errors.As(err, &name):
		return NoSuchName
	case errors.Is(err, syscall.ECONNREFUSED):
		return Refused
	case errors.Is(err, syscall.EHOSTUNREACH), errors.Is(err, syscall.ENETUNREACH):
		return Unreachable
	}
	return Timeout
}

// Connect opens a TCP connection and closes it. After a failure it also returns the address that it tried, if that is
// known.
func Connect(ctx context.Context, address string, timeout time.Duration) (failure Failure, tried netip.AddrPort) {
	failure = retry(ctx, timeout, func(ctx context.Context) error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err == nil {
			return conn.Close()
		}
		var op *net.OpError
		if errors.As(err, &op) && op.Addr != nil {
			tried, _ = netip.ParseAddrPort(op.Addr.String())
		}
		return err
	})
	return failure, tried
}

// Greet requests a server's greeting once, on a new connection and without a proxy.
func Greet(ctx context.Context, address string) (Greeting, error) {
	var greeting Greeting
	err := get(ctx, "http://"+address+"/", &greeting)
	return greeting, err
}

func get[T Greeting | []Arrival](ctx context.Context, address string, answer *T) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return errors.New("HTTP status " + strconv.Itoa(response.StatusCode))
	}
	return json.NewDecoder(io.LimitReader(response.Body, 4096)).Decode(answer)
}

func (t *Task) fetchArrivals(ctx context.Context) (arrivals []Arrival, answered bool) {
	failure := retry(ctx, t.Timeout, func(ctx context.Context) error {
		return get(ctx, "http://"+t.Ask.String()+arrivalsPath+"?node="+url.QueryEscape(t.Node), &arrivals)
	})
	return arrivals, failure == ""
}

func (t *Task) probeOutside(ctx context.Context, address string) Path {
	failure, tried := Connect(ctx, address, t.Timeout)
	path := Path{TCP: failure}
	if failure != "" && failure != Refused && tried.IsValid() {
		path.Trace = trace(tried, t.traceTime())
	}
	return path
}

// traceTime returns how long a traceroute waits for replies. With a Timeout of five seconds, that exceeds the three
// seconds that a Linux router needs to give up on a next hop.
func (t *Task) traceTime() time.Duration { return t.Timeout * 7 / 10 }

func (t *Task) probePod(ctx context.Context, to netip.AddrPort) Path {
	var path Path
	var both sync.WaitGroup
	both.Go(func() { path.TCP, path.Local, path.Seen = t.greet(ctx, to) })
	both.Go(func() { path.UDP, path.MTU, path.Largest = t.measureMTU(ctx, to) })
	both.Wait()
	if path.TCP != "" && path.UDP != "" {
		path.Trace = trace(to, t.traceTime())
	}
	return path
}

func (t *Task) greet(ctx context.Context, to netip.AddrPort) (failure Failure, local, seen netip.Addr) {
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) {
		own, _ := netip.ParseAddrPort(info.Conn.LocalAddr().String()) // the address of a TCP connection is always valid
		local = own.Addr()
	}})
	failure = retry(ctx, t.Timeout, func(ctx context.Context) error {
		greeting, err := Greet(ctx, to.String())
		if err == nil && greeting.Run != t.Run {
			return errors.New("somebody else answers")
		}
		seen = greeting.Source
		return err
	})
	return failure, local, seen
}

// measureMTU sends a small datagram, and then one that fills the MTU. If the large one is lost, it searches for the
// largest size that arrives.
func (t *Task) measureMTU(ctx context.Context, to netip.AddrPort) (failure Failure, mtu, largest int) {
	conn, mtu, err := openUnfragmented(to)
	if err != nil {
		return Unreachable, 0, 0
	}
	defer func() { _ = conn.Close() }()
	headers := 20 + 8
	if to.Addr().Is6() {
		headers = 40 + 8
	}
	send := func(times int, sizes ...int) int {
		for ; times > 0 && largest < sizes[len(sizes)-1] && ctx.Err() == nil; times-- {
			for _, size := range sizes {
				_, _ = conn.WriteToUDPAddrPort(t.datagram(size-headers), to) // a failed send counts as a lost packet
			}
			if n := awaitAcknowledgment(conn, sizes[len(sizes)-1]-headers, t.Timeout/attemptsPerTimeout); n > 0 {
				largest = max(largest, n+headers)
			}
		}
		return largest
	}
	if send(attemptsPerTimeout, len(t.datagram(0))+headers) == 0 {
		return Timeout, mtu, 0
	}
	if send(attemptsPerTimeout/2, mtu) < mtu {
		searchLargestSize(largest, mtu, func(sizes []int) int { return send(2, sizes...) })
	}
	return "", mtu, largest
}

// searchLargestSize narrows the range between a size that passes and a size that is lost, until they are adjacent. send
// tries some sizes, and returns the largest that has passed so far.
func searchLargestSize(passes, lost int, send func(sizes []int) int) {
	for passes+1 < lost {
		step := (lost - passes + sizesPerRound - 1) / sizesPerRound
		var sizes []int
		for size := passes + step; size < lost; size += step {
			sizes = append(sizes, size)
		}
		passes = max(passes, send(sizes))
		lost = min(lost, passes+step)
	}
}

// awaitAcknowledgment returns the largest datagram length that the server acknowledges within wait. It returns early
// once the server acknowledges a length of at least enough bytes.
func awaitAcknowledgment(conn *net.UDPConn, enough int, wait time.Duration) int {
	_ = conn.SetReadDeadline(time.Now().Add(wait)) // this fails only on a closed socket, and then the read fails too
	largest, buffer := 0, make([]byte, 16)
	for largest < enough {
		n, _, err := conn.ReadFromUDPAddrPort(buffer)
		if err != nil {
			break
		}
		if length, err := strconv.Atoi(string(buffer[:n])); err == nil {
			largest = max(largest, length)
		}
	}
	return largest
}
