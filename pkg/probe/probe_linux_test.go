package probe

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"pgregory.net/rapid"

	_ "underlay/internal/testing/seeded"
)

// patient is a timeout that is not reached: it is for what succeeds.
const patient = time.Minute

var loopback = netip.MustParseAddr("127.0.0.1")

// listenOnBoth opens a port of the loopback address for TCP and UDP, until the test ends.
func listenOnBoth(t *testing.T) (net.Listener, *net.UDPConn) {
	for range 100 { // the kernel chooses a port for one protocol only
		tcp, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { tcp.Close() })
		if udp, err := net.ListenUDP("udp", (*net.UDPAddr)(tcp.Addr().(*net.TCPAddr))); err == nil {
			t.Cleanup(func() { udp.Close() })
			return tcp, udp
		}
	}
	t.Fatal("no port is free for both protocols")
	return nil, nil
}

// do runs the probe as the kubelet does.
func do(t *testing.T, task Task) Result {
	t.Helper()
	argument, _ := json.Marshal(task)
	path := filepath.Join(t.TempDir(), "message")
	var stderr bytes.Buffer
	if code := Main(t.Context(), string(argument), path, &stderr); code != 0 {
		t.Fatalf("exit code %d: %s", code, &stderr)
	}
	var result Result
	message, _ := os.ReadFile(path)
	if err := json.Unmarshal(message, &result); err != nil {
		t.Fatal(err)
	}
	return result
}

// startServer returns the address of a server that listens.
func startServer(t *testing.T) netip.AddrPort {
	tcp, udp := listenOnBoth(t)
	s := &server{task: &Task{Run: "run", Node: "b"}}
	go s.answer(t.Context(), tcp, udp)
	return netip.MustParseAddrPort(tcp.Addr().String())
}

func TestServe_UntilTimeout(t *testing.T) {
	if err := (&Task{Timeout: time.Millisecond}).serve(t.Context()); err != nil {
		t.Error(err)
	}
}

func TestServe_PortTaken(t *testing.T) {
	task := &Task{Serve: startServer(t).Port(), Timeout: patient}
	if err := task.serve(t.Context()); !errors.Is(err, unix.EADDRINUSE) {
		t.Errorf("got %v, want %v", err, unix.EADDRINUSE)
	}
}

func TestProbe_ReachesAServer(t *testing.T) {
	server := startServer(t)
	got := do(t, Task{Run: "run", Node: "a", Timeout: patient, Pods: []netip.AddrPort{server}, Nodes: []netip.AddrPort{server}, Egress: server.String()})
	if p := got.Pods[0]; p.TCP != "" || p.UDP != "" || p.Local != loopback || p.Seen != loopback || p.MTU < 1280 || p.Largest != p.MTU || got.Nodes[0].TCP != "" || got.Egress.TCP != "" {
		t.Errorf("got %+v", got)
	}
	got = do(t, Task{Run: "run", Node: "b", Timeout: patient, Ask: server})
	if !got.Answered || !slices.Equal(got.Arrivals, []Arrival{{Node: "a"}}) {
		t.Errorf("got %+v", got)
	}
}

func TestProbe_ServerOfAnotherRun(t *testing.T) {
	server := startServer(t)
	got := do(t, Task{Run: "other", Node: "a", Timeout: 100 * time.Millisecond, Pods: []netip.AddrPort{server}, Ask: server})
	if p := got.Pods[0]; p.TCP == "" || p.UDP == "" || got.Answered {
		t.Errorf("got %+v", got)
	}
}

func TestExpire_ReadsTheICMPError(t *testing.T) {
	// A connected socket holds its port, which is closed to all other senders.
	conn, err := net.Dial("udp4", startServer(t).String())
	if err != nil {
		t.Fatal(err)
	}
	closed := conn.LocalAddr().(*net.UDPAddr).AddrPort()
	defer conn.Close()
	if got, want := sendWithHopLimit(closed, 1, 2*time.Second), (icmpError{from: loopback, errno: unix.ECONNREFUSED}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestTrace_SilentHopsKeepTheirPlace(t *testing.T) {
	got := traceOf([]icmpError{{}, {from: loopback, errno: unix.EHOSTUNREACH, expired: true}, {from: loopback, errno: unix.ENETUNREACH}, {}})
	if !slices.Equal(got.Hops, []netip.Addr{{}, loopback}) || got.NoRoute != loopback || got.NoHost.IsValid() {
		t.Errorf("got %+v", got)
	}
}

func TestFailure_Kinds(t *testing.T) {
	for err, want := range map[error]Failure{
		&net.OpError{Err: &net.DNSError{}}: NoSuchName, &net.OpError{Err: unix.ECONNREFUSED}: Refused,
		&net.OpError{Err: unix.ENETUNREACH}: Unreachable, context.DeadlineExceeded: Timeout,
	} {
		if got := failureOf(err); got != want {
			t.Errorf("%v: got %q, want %q", err, got, want)
		}
	}
}

func TestLookupFailure_Kinds(t *testing.T) {
	for err, want := range map[error]Failure{
		&net.DNSError{IsNotFound: true}: NoSuchName, &net.DNSError{}: Refused,
		&net.DNSError{IsTemporary: true}: Timeout, &net.DNSError{IsTimeout: true}: Timeout, context.DeadlineExceeded: Timeout,
	} {
		if got := lookupFailureOf(err); got != want {
			t.Errorf("%#v: got %q, want %q", err, got, want)
		}
	}
}

func TestProbe_KeystoneByAddress(t *testing.T) {
	got := do(t, Task{Timeout: patient, Keystone: startServer(t).String()}).Outward
	if got == nil || got.KeystoneName != "" || got.Keystone.TCP != "" {
		t.Errorf("got %+v, want a connection", got)
	}
}

func TestSearch_FindsTheLargest(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		mtu := rapid.IntRange(576, maxPacket).Draw(t, "mtu")
		carries, largest, rounds := rapid.IntRange(60, mtu-1).Draw(t, "carries"), 60, 0
		searchLargestSize(largest, mtu, func(sizes []int) int {
			rounds++
			for _, size := range sizes {
				if size <= carries {
					largest = max(largest, size)
				}
			}
			return largest
		})
		if largest != carries || rounds > 4 {
			t.Fatalf("got %d after %d rounds", largest, rounds)
		}
	})
}

func TestProbe_File(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for _, step := range []struct {
		task Task
		want string
	}{
		{Task{Run: "a", Read: path}, "no such file"}, {Task{Run: "a", Write: path}, ""}, {Task{Run: "a", Read: path}, ""}, {Task{Run: "b", Read: path}, "are not the"},
	} {
		if got := do(t, step.task).FileError; !strings.Contains(got, step.want) || (got == "") != (step.want == "") {
			t.Errorf("%+v: got %q, want %q", step.task, got, step.want)
		}
	}
}

func TestProbe_BadTask(t *testing.T) {
	var stderr bytes.Buffer
	if code := Main(t.Context(), "{", filepath.Join(t.TempDir(), "message"), &stderr); code != 1 || !strings.Contains(stderr.String(), "read the task") {
		t.Errorf("got %d: %s", code, &stderr)
	}
}

func TestResult_FitsATerminationMessage(t *testing.T) {
	long := netip.MustParseAddr("fd00:1111:2222:3333:4444:5555:6666:7777")
	worst := Path{TCP: Refused, UDP: Timeout, Local: long, Seen: long, MTU: 9000, Largest: 9000, Trace: Trace{Hops: slices.Repeat([]netip.Addr{long}, traceHops), NoRoute: long, NoHost: long}}
	outside := Path{TCP: Refused, Trace: worst.Trace} // no server answers there
	outward := &Outward{Service: NoSuchName, Keystone: outside}
	for _, result := range []Result{
		{Pods: slices.Repeat([]Path{worst}, 6), Nodes: slices.Repeat([]Path{{TCP: Refused}}, 6), Egress: outside, Outward: outward},
		{Answered: true, Arrivals: slices.Repeat([]Arrival{{Node: strings.Repeat("n", 253), IPv6: true}}, maxArrivals)},
	} {
		if message, _ := json.Marshal(result); len(message) > 4096 {
			t.Errorf("got %d bytes", len(message))
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte("run node "))
	f.Add(append([]byte{113, 0, 0, 0, unix.SO_EE_ORIGIN_ICMP6, 3}, make([]byte, 38)...))
	f.Fuzz(func(t *testing.T, data []byte) {
		task := &Task{Run: "run"}
		if node, ok := task.parseSender(data); ok {
			if task.Node = node; !bytes.HasPrefix(data, task.datagram(0)) {
				t.Errorf("got the sender %q", node)
			}
		}
		if report := parseError(data); report.expired && !report.from.IsValid() {
			t.Errorf("got %+v", report)
		}
	})
}
