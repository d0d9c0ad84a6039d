package probe

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"
)

// Greeting is a server's answer to GET /. It must contain nothing secret, because anybody can request it through the
// load balancer.
type Greeting struct {
	Run    string     `json:"run"`
	Source netip.Addr `json:"source"`
}

// arrivalsPath is the HTTP path at which a server lists the nodes from which it has received datagrams. Anybody can
// reach the server through a load balancer, so it gives the list only to a client that knows the name of the server's
// node.
const arrivalsPath = "/arrivals"

// maxArrivals limits how many senders a server records, so that the list of them fits into a container's termination
// message. The limit is enough for the three senders that a server has in each address family.
const maxArrivals = 8

// datagram returns a UDP payload of at least the given length, which consists of "RUN NODE " and padding. The server
// answers with only the length in decimal, so an answer is never larger than its request.
func (t *Task) datagram(length int) []byte {
	head := []byte(t.Run + " " + t.Node + " ")
	return append(head, make([]byte, max(0, length-len(head)))...)
}

// parseSender returns the name of the node that sent a datagram. ok is false if the datagram is not from this run.
func (t *Task) parseSender(datagram []byte) (node string, ok bool) {
	rest, ours := bytes.CutPrefix(datagram, []byte(t.Run+" "))
	name, _, complete := bytes.Cut(rest, []byte(" "))
	return string(name), ours && complete && len(name) <= 253
}

type server struct {
	task     *Task
	mu       sync.Mutex
	arrivals []Arrival
}

// serve answers until the task's time is over.
func (t *Task) serve(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, t.Timeout)
	defer cancel()
	address := ":" + strconv.Itoa(int(t.Serve))
	// Open the UDP port first, because the kubelet considers the pod ready as soon as the TCP port is open.
	udp, err := net.ListenUDP("udp", &net.UDPAddr{Port: int(t.Serve)})
	if err != nil {
		return fmt.Errorf("serve: %w", err)
	}
	defer func() { _ = udp.Close() }()
	tcp, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("serve: %w", err)
	}
	return (&server{task: t}).answer(ctx, tcp, udp)
}

// answer serves until ctx ends. The caller closes udp.
func (s *server) answer(ctx context.Context, tcp net.Listener, udp *net.UDPConn) error {
	go s.acknowledge(udp)
	web := &http.Server{Handler: s, ReadTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second}
	context.AfterFunc(ctx, func() { _ = web.Close() })
	if err := web.Serve(tcp); ctx.Err() == nil {
		return fmt.Errorf("serve: %w", err)
	}
	return nil
}

func (s *server) acknowledge(conn *net.UDPConn) {
	buffer := make([]byte, maxPacket)
	for {
		n, from, err := conn.ReadFromUDPAddrPort(buffer)
		if err != nil {
			return
		}
		node, ok := s.task.parseSender(buffer[:n])
		if !ok {
			continue
		}
		arrival := Arrival{Node: node, IPv6: from.Addr().Unmap().Is6()}
		s.mu.Lock()
		if len(s.arrivals) < maxArrivals && !slices.Contains(s.arrivals, arrival) {
			s.arrivals = append(s.arrivals, arrival)
		}
		s.mu.Unlock()
		_, _ = conn.WriteToUDPAddrPort([]byte(strconv.Itoa(n)), from) // the sender treats a failure as a lost packet
	}
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == arrivalsPath && r.URL.Query().Get("node") == s.task.Node {
		s.mu.Lock()
		arrivals := slices.Clone(s.arrivals)
		s.mu.Unlock()
		_ = json.NewEncoder(w).Encode(arrivals)
		return
	}
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // the address of a TCP connection is always valid
	_ = json.NewEncoder(w).Encode(Greeting{Run: s.task.Run, Source: from.Addr().Unmap()})
}
