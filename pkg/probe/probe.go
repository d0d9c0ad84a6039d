// Package probe is the program in the pods of `underlay verify`. The controller manager and the CSI driver both contain
// it, so it imports nothing of Kubernetes. It needs no privileges.
//
// A probe gets its Task as an argument and leaves its Result as the container's termination message, which the kubelet
// reports even while pods have no network. The underlay command and the probe's image may be of different releases. So
// Task and Result may get new fields, but an existing field must never change its meaning. A probe ignores fields that
// it does not know, so a new field of Task needs a field of Result from which the command can tell that.
package probe

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// Flag makes a program run as the probe if it is the first argument. It has the form of a flag so that a program without
// the probe rejects it, rather than starting its normal work.
const Flag = "--verify-probe"

// MessagePath is where the kubelet reads a container's termination message, of at most 4096 bytes.
const MessagePath = "/dev/termination-log"

// Task tells a probe what to do. A probe with Serve only serves. Any other probe does everything that is set,
// concurrently.
type Task struct {
	// Run identifies one run of underlay verify, and Node is the name of the probe's node.
	Run  string `json:"run"`
	Node string `json:"node"`
	// Timeout is how long a server lives, and how long any other probe tries to get an answer.
	Timeout time.Duration `json:"timeout"`
	// Serve is the port at which to answer TCP and UDP.
	Serve uint16 `json:"serve,omitempty"`
	// Pods are the addresses of the server pods to send to.
	Pods []netip.AddrPort `json:"pods,omitempty"`
	// Nodes are TCP ports to connect to.
	Nodes []netip.AddrPort `json:"nodes,omitempty"`
	// Egress is a HOST:PORT to connect to.
	Egress string `json:"egress,omitempty"`
	// Service is a name to resolve. Keystone is a HOST:PORT to resolve and to connect to.
	Service  string `json:"service,omitempty"`
	Keystone string `json:"keystone,omitempty"`
	// Ask is the address of a server pod. The probe asks it from which nodes it has received datagrams.
	Ask netip.AddrPort `json:"ask,omitzero"`
	// Write is the path of a file to write, and Read the path of a file to compare. The content is derived from Run.
	Write string `json:"write,omitempty"`
	Read  string `json:"read,omitempty"`
	// Sparse makes the probe create a large file at Write and fill only some of its 1 MiB blocks, so that the device has
	// both filled and empty ranges. Blocks has the numbers of the blocks to write; if it is empty, the probe chooses
	// them. With Read, the probe compares only the blocks in Blocks.
	Sparse bool    `json:"sparse,omitempty"`
	Blocks []int64 `json:"blocks,omitempty"`
	// Zeros makes every second block in Blocks a block of zeros.
	Zeros bool `json:"zeros,omitempty"`
}

// Result is what a probe saw. Pods and Nodes are in the order of the task.
type Result struct {
	Pods   []Path `json:"pods,omitempty"`
	Nodes  []Path `json:"nodes,omitempty"`
	Egress Path   `json:"egress,omitzero"`
	// Outward is nil if the task has neither Service nor Keystone, or if the probe is too old to know them.
	Outward *Outward `json:"outward,omitempty"`
	// Answered is true if the server pod at Task.Ask has answered, and Arrivals lists the senders from which that server
	// has received datagrams.
	Answered bool      `json:"answered,omitempty"`
	Arrivals []Arrival `json:"arrivals,omitempty"`
	// FileError is why the file could not be written, or was not read back.
	FileError string `json:"fileError,omitempty"`
	// Blocks are the numbers of the blocks that were written to a sparse file. They are empty if the probe is too old to
	// know Task.Sparse.
	Blocks []int64 `json:"blocks,omitempty"`
	// Zeros repeats Task.Zeros. It is false if the probe is too old to know that field.
	Zeros bool `json:"zeros,omitempty"`
}

// Failure says why there was no answer. It is "" if there was one.
type Failure string

// These are the ways in which a connection or a lookup can fail.
const (
	Timeout     Failure = "no answer"
	Refused     Failure = "connection refused"
	Unreachable Failure = "unreachable"
	NoSuchName  Failure = "name not resolved"
)

// Path is the result of probing one address. Fields other than TCP and Trace are set only if the address is a server pod.
type Path struct {
	TCP Failure `json:"tcp,omitempty"`
	UDP Failure `json:"udp,omitempty"`
	// Local is the sender's address, and Seen the one that the server saw.
	Local netip.Addr `json:"local,omitzero"`
	Seen  netip.Addr `json:"seen,omitzero"`
	// MTU is the MTU of the sender's route, and Largest is the size of the largest packet that arrived unfragmented.
	MTU     int `json:"mtu,omitempty"`
	Largest int `json:"largest,omitempty"`
	// Trace is taken only if there was no answer.
	Trace Trace `json:"trace,omitzero"`
}

// Trace is the result of a traceroute.
type Trace struct {
	// Hops are the addresses that reported that a packet's TTL expired, nearest first. A hop that did not reply has the
	// zero address.
	Hops []netip.Addr `json:"hops,omitempty"`
	// NoRoute is the address that reported "network unreachable", and NoHost the address that reported "host
	// unreachable", which means that its next hop does not answer.
	NoRoute netip.Addr `json:"noRoute,omitzero"`
	NoHost  netip.Addr `json:"noHost,omitzero"`
}

// Arrival says that a server has received a datagram from the probe of a node.
type Arrival struct {
	Node string `json:"node"`
	IPv6 bool   `json:"ipv6,omitempty"`
}

// RunIfAsked runs the probe and exits, if the program's arguments ask for it.
func RunIfAsked() {
	if len(os.Args) != 3 || os.Args[1] != Flag {
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := Main(ctx, os.Args[2], MessagePath, os.Stderr)
	stop()
	os.Exit(code)
}

// Main runs a task that is given as JSON, writes the result to the file at messagePath, and returns the exit code. Failed
// connections and comparisons are part of the result, and do not change the exit code from 0.
func Main(ctx context.Context, argument, messagePath string, stderr io.Writer) int {
	if err := run(ctx, argument, messagePath); err != nil {
		_, _ = fmt.Fprintln(stderr, "probe:", err)
		return 1
	}
	return 0
}

func run(ctx context.Context, argument, messagePath string) error {
	var task Task
	if err := json.Unmarshal([]byte(argument), &task); err != nil {
		return fmt.Errorf("read the task: %w", err)
	}
	if task.Serve != 0 {
		return task.serve(ctx)
	}
	message, err := json.Marshal(task.do(ctx))
	if err != nil {
		return fmt.Errorf("encode the result: %w", err)
	}
	return os.WriteFile(messagePath, message, 0o644)
}

func (t *Task) do(ctx context.Context) *Result {
	r := &Result{Pods: make([]Path, len(t.Pods)), Nodes: make([]Path, len(t.Nodes))}
	var all sync.WaitGroup
	for i, to := range t.Pods {
		all.Go(func() { r.Pods[i] = t.probePod(ctx, to) })
	}
	for i, to := range t.Nodes {
		all.Go(func() { r.Nodes[i].TCP, _ = Connect(ctx, to.String(), t.Timeout) })
	}
	if t.Egress != "" {
		all.Go(func() { r.Egress = t.probeOutside(ctx, t.Egress) })
	}
	if t.Service != "" || t.Keystone != "" {
		all.Go(func() { r.Outward = t.probeOutward(ctx) })
	}
	if t.Ask.IsValid() {
		all.Go(func() { r.Arrivals, r.Answered = t.fetchArrivals(ctx) })
	}
	r.Zeros = t.Zeros
	var err error
	if r.Blocks, err = t.writeOrCompareFile(); err != nil {
		r.FileError = err.Error()
	}
	all.Wait()
	return r
}
