package explore

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	simulator "underlay/sandbox/openstack"
	"underlay/test/explore/packet"
)

// A history is a list of steps, one a line. The first one sets the world up. Words after the first are its arguments.
type history []string

func parse(text string) history {
	var h history
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			h = append(h, line)
		}
	}
	return h
}

// breach is a broken promise.
type breach struct {
	promise string
	// kind is the text without names and addresses. Shrinking keeps it the same.
	kind, text string
}

func newBreach(promise, format string, args ...any) *breach {
	return &breach{promise, promise + ": " + format, fmt.Sprintf(format, args...)}
}

// outcome is the result of a history.
type outcome struct {
	breach *breach // nil: all promises were kept
	// journal has the steps, and the product's writes, events and log.
	journal []string
	// steps were played, and writes of the product judged.
	steps, writes int
	// end is what the Services have after the last step.
	end endState
}

// world is a cloud, a cluster and its controller manager, and what the judge remembers about them.
type world struct {
	t *testing.T
	setup
	cloud         *cloudtest.Cloud
	secondNetwork simulator.Network
	token         string
	journal       journal

	// mu makes each move, and each write of the product with its judgement, one instant. Nobody sleeps with it.
	mu      sync.Mutex
	api     *fake.Clientset
	cached  *packet.Cluster // nil after a write to api
	process *process        // nil while none runs
	name    string          // --cluster-name
	servers map[string]simulator.Server
	stalled map[string]*stall // by the name of the node
	serial  int               // numbers NodePorts and pods
	made    handMade
	trouble trouble
	memory
	onWrite func() // called after each write to the cloud
	breach  *breach
	ended   bool
}

// play runs a history in a bubble, up to its first breach. Every history ends with a rest and a restart.
func play(t *testing.T, h history) (o outcome) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, strings.Fields(h[0]))
		defer w.end()
		for _, step := range slices.Concat(h[1:], history{"end"}) {
			if w.broken() {
				break
			}
			w.journal.add("step", "%s", step)
			w.step(strings.Fields(step))
			o.steps++
		}
		w.locked(func() { o.breach, o.writes, o.journal = w.breach, w.writes, w.journal.all() })
		w.locked(func() { o.end = w.endState() })
	})
	return o
}

func newWorld(t *testing.T, words []string) *world {
	w := &world{t: t, api: newAPI(t), name: "blue", memory: newMemory()}
	w.servers, w.stalled = map[string]simulator.Server{}, map[string]*stall{}
	logTo.Store(&w.journal)
	w.choose(words)
	w.buildCloud()
	w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 10 * time.Second, Update: 2 * time.Second, Delete: 4 * time.Second, Parts: 2 * time.Second, Member: time.Second})
	w.liftQuotas()
	w.makeByHand()
	if w.neighbour {
		w.runNeighbour()
	}
	w.noteForeign()
	for i := range w.nodes {
		w.joinNode(fmt.Sprint("node-", i), "", v1.ConditionTrue)
	}
	w.removeAPIs()
	w.start()
	w.pass(5 * time.Second)
	if slices.Contains(words, "occm") { // the product has stood in for it, and initialized the nodes
		w.locked(w.kill)
		w.occm = true
	}
	w.journal.restart()
	return w
}

func newAPI(t *testing.T) *fake.Clientset {
	api := kubetest.NewAPI()
	kubetest.Create(t, api.CoreV1().Namespaces(), &v1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: metav1.NamespaceSystem}})
	return api
}

// end stops the process, and lets the timers of all that it started run out.
func (w *world) end() {
	w.locked(func() {
		w.ended = true
		w.kill()
	})
	time.Sleep(time.Hour)
}

// step makes one move, or lets time pass.
func (w *world) step(words []string) {
	if wait, ok := waits[words[0]]; ok {
		wait(w, words[1:])
		return
	}
	move := known(w, moves, words[0])
	w.locked(func() {
		w.noteServedPorts(w.network())
		move(w, words[1:])
		w.cached, w.lastMove = nil, time.Now()
		w.syncPods()
		w.noteWishes()
		w.noteServedPorts(w.network())
	})
	w.pass(time.Millisecond)
}

// waits are the steps that let time pass.
var waits = map[string]func(w *world, args []string){
	"wait":    func(w *world, args []string) { w.pass(must(time.ParseDuration(args[0]))) },
	"writes":  func(w *world, args []string) { w.awaitWrites(number(args[0])) },
	"silence": func(w *world, args []string) { w.silence(must(time.ParseDuration(args[0]))) },
	"rest":    func(w *world, _ []string) { w.rest() },
	"idle":    func(w *world, _ []string) { w.idle() },
	"end":     func(w *world, _ []string) { w.finish() },
}

// moves are the steps that change something. One that is not possible at its moment does nothing.
var moves = map[string]func(w *world, args []string){
	"create": (*world).create, "edit": (*world).edit, "copy": (*world).copy, "delete": (*world).delete, "recreate": (*world).recreate,
	"status": (*world).overwriteStatus, "secret": (*world).secret, "pod": (*world).pod, "node": (*world).node,
	"hand": (*world).hand, "router": (*world).router, "break": (*world).breakOctavia, "quota": (*world).quota,
	"fail": (*world).fail, "outage": (*world).outage, "crash": (*world).crash, "stop": (*world).stop, "restart": (*world).restart,
	"configure": (*world).configure, "open-nodes": (*world).openNodes, "inherit": (*world).inherit, "tune": (*world).tune,
	"operator": (*world).operator, "metallb": (*world).createWithForeignStatus, "zone": (*world).zone,
}

func (w *world) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// awaitWrites waits until the product has made n more writes to the cloud, or half a minute has passed.
func (w *world) awaitWrites(n int) {
	reached := make(chan struct{})
	w.locked(func() {
		w.onWrite = func() {
			if n--; n == 0 {
				close(reached)
			}
		}
	})
	select {
	case <-reached:
	case <-time.After(30 * time.Second):
	}
	synctest.Wait()
	w.locked(func() { w.onWrite = nil })
}

func (w *world) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

func (w *world) broken() (is bool) {
	w.locked(func() { is = w.breach != nil })
	return is
}

// report keeps the first breach; b may be nil.
func (w *world) report(b *breach) {
	if b != nil && w.breach == nil {
		w.breach = b
		w.journal.add("BREACH", "%s: %s", b.promise, b.text)
	}
}

func (w *world) cluster() packet.Cluster {
	if w.cached == nil {
		core, ctx, all := w.api.CoreV1(), w.t.Context(), metav1.ListOptions{}
		c := &packet.Cluster{
			Services: must(core.Services("").List(ctx, all)).Items, Nodes: must(core.Nodes().List(ctx, all)).Items, Pods: must(core.Pods("").List(ctx, all)).Items,
		}
		slices.SortFunc(c.Services, func(a, b v1.Service) int { return strings.Compare(key(&a), key(&b)) })
		slices.SortFunc(c.Nodes, func(a, b v1.Node) int { return strings.Compare(a.Name, b.Name) })
		slices.SortFunc(c.Pods, func(a, b v1.Pod) int { return strings.Compare(a.Name, b.Name) })
		w.cached = c
		w.api.ClearActions()
	}
	return *w.cached
}

func (w *world) network() network {
	n := packet.Read(w.cloud.Cloud, w.cluster())
	n.NoSecurityGroups, n.Stalled = w.lacks.groups, sorted(w.stalled)
	return network{n}
}

// call makes a request to the cloud as a member of the project. It returns nil if the cloud refuses.
func (w *world) call(method, path, body string) []byte {
	send := func(method, path, body string) (*http.Response, []byte) {
		r := must(http.NewRequestWithContext(w.t.Context(), method, simulator.Endpoint+path, strings.NewReader(body)))
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("X-Auth-Token", w.token)
		resp := must(w.cloud.Transport().RoundTrip(r))
		return resp, must(io.ReadAll(resp.Body))
	}
	resp, answer := send(method, path, body)
	if resp.StatusCode == http.StatusUnauthorized {
		resp, _ = send(http.MethodPost, "/identity/v3/auth/tokens", `{"auth": {
			"identity": {"methods": ["password"], "password": {"user": {"name": "demo", "password": "simulated", "domain": {"id": "default"}}}},
			"scope": {"project": {"name": "demo", "domain": {"id": "default"}}}}}`)
		w.token = resp.Header.Get("X-Subject-Token")
		resp, answer = send(method, path, body)
	}
	if resp.StatusCode >= http.StatusBadRequest {
		return nil
	}
	return answer
}

// journal is what has happened, with the virtual time.
type journal struct {
	mu    sync.Mutex
	began time.Time
	lines []string
}

func (j *journal) add(kind, format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.lines = append(j.lines, fmt.Sprintf("%8.2fs %-6s ", time.Since(j.began).Seconds(), kind)+fmt.Sprintf(format, args...))
}

// restart forgets how the world was set up.
func (j *journal) restart() {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.began, j.lines = time.Now(), nil
}

func (j *journal) all() []string {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.lines)
}

var (
	uuids = regexp.MustCompile(`[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{8}([0-9a-f]{4})`)
	noise = strings.NewReplacer(`"`, "", prefix, "", "/load-balancer/v2.0/lbaas", "", "/network/v2.0", "", "kube_service_", "", "Kubernetes external service ", "")
)

// brief makes a line of the journal fit to read.
func brief(line string) string {
	line = noise.Replace(uuids.ReplaceAllString(line, "#$1"))
	return line[:min(len(line), 500)]
}

func compact(text []byte) string {
	var b bytes.Buffer
	if json.Compact(&b, text) != nil {
		return string(text)
	}
	return b.String()
}

// known looks a word of a history up.
func known[V any](w *world, table map[string]V, word string) V {
	v, ok := table[word]
	if !ok {
		w.t.Fatalf("the history has the unknown word %q", word)
	}
	return v
}

// must is for what fails only if the explorer itself is wrong.
func must[V any](v V, err error) V {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func find[T any](all []T, is func(*T) bool) *T {
	for i := range all {
		if is(&all[i]) {
			return &all[i]
		}
	}
	return nil
}

func key(s *v1.Service) string { return s.Namespace + "/" + s.Name }
