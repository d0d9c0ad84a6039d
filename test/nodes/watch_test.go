//go:build linux

package nodes

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	kube "underlay/sandbox/kubernetes"
)

// watchLimit is how many datagrams in a row a pod may lose of another one. It sends one every watchInterval.
const (
	watchLimit    = 5
	watchInterval = 50 * time.Millisecond
)

// settled is how long before the end of a watch a gap must have ended to count as measured.
const settled = time.Second

// watch is a program in each pod that asks all other pods all the time
// (test/internal/probe).
type watch struct {
	w        *testLab
	watchers map[string]*watcher // by pod
	pods     []pod
	ended    time.Time
}

type watcher struct {
	cmd    *exec.Cmd
	input  io.WriteCloser
	output bytes.Buffer
}

// seen is what a watcher prints of one peer; see the probe.
type seen struct {
	Sent, Lost, LongestRun, Connects, Refused, Exchanges int
	Broken                                               string
	RunBegan                                             time.Time
}

func (s seen) gap() time.Duration { return time.Duration(s.LongestRun) * watchInterval }

// startWatch starts a watcher in each pod.
func (l *testLab) startWatch(pods []pod) *watch {
	l.t.Helper()
	started := &watch{w: l, watchers: map[string]*watcher{}}
	started.follow(pods)
	return started
}

// follow makes every pod ask these and no others. Pods that are new begin to ask.
func (wa *watch) follow(pods []pod) {
	wa.w.t.Helper()
	wa.pods = pods
	for _, from := range pods {
		if wa.watchers[from.Name] == nil {
			wa.watchers[from.Name] = wa.start(from)
		}
		var peers []string
		for _, to := range pods {
			if to != from {
				peers = append(peers, to.IP)
			}
		}
		if _, err := fmt.Fprintln(wa.watchers[from.Name].input, strings.Join(peers, " ")); err != nil {
			wa.w.t.Fatalf("the watcher in %s has ended: %v: %s", from.Name, err, wa.watchers[from.Name].output.String())
		}
	}
}

func (wa *watch) start(in pod) *watcher {
	wa.w.t.Helper()
	created := &watcher{cmd: exec.CommandContext(wa.w.t.Context(), built.Binaries[kube.Kubectl],
		"--kubeconfig", wa.w.Cluster.Kubeconfig(), "--cache-dir", wa.w.Cluster.KubectlCache(), "exec", "-i", in.Name, "--", "/probe", "watch")}
	var err error
	if created.input, err = created.cmd.StdinPipe(); err != nil {
		wa.w.t.Fatal(err)
	}
	created.cmd.Stdout, created.cmd.Stderr = &created.output, &created.output
	if err := created.cmd.Start(); err != nil {
		wa.w.t.Fatal(err)
	}
	return created
}

// end stops all watchers and judges what they saw.
func (wa *watch) end() {
	wa.w.t.Helper()
	wa.endWithin(tolerance{gap: watchLimit * watchInterval})
}

// tolerance is what a change may cost each path.
type tolerance struct {
	gap     time.Duration
	refused int // new connections that fail
}

// endWithin is end for a change that may interrupt a path. It returns the longest interruption.
func (wa *watch) endWithin(limit tolerance) time.Duration {
	wa.w.t.Helper()
	wa.follow(wa.pods) // kubectl cannot close an input that it has not written to for a minute
	wa.ended = time.Now()
	sum := seen{}
	for _, from := range wa.pods {
		watcher := wa.watchers[from.Name]
		_ = watcher.input.Close()
		if err := watcher.cmd.Wait(); err != nil {
			wa.w.t.Fatalf("the watcher in %s: %v: %s", from.Name, err, watcher.output.String())
		}
		text := strings.TrimSpace(watcher.output.String())
		peers := map[string]seen{}
		if err := json.Unmarshal([]byte(text[strings.LastIndex(text, "\n")+1:]), &peers); err != nil {
			wa.w.t.Fatalf("the watcher in %s said %q: %v", from.Name, text, err)
		}
		for _, to := range wa.pods {
			if to == from {
				continue
			}
			got := peers[to.IP]
			wa.judge(from, to, got, limit)
			sum.Sent, sum.Lost, sum.LongestRun = sum.Sent+got.Sent, sum.Lost+got.Lost, max(sum.LongestRun, got.LongestRun)
			sum.Connects, sum.Refused, sum.Exchanges = sum.Connects+got.Connects, sum.Refused+got.Refused, sum.Exchanges+got.Exchanges
		}
	}
	wa.w.log(fmt.Sprintf("of %d datagrams %d were lost, at most %d in a row; of %d new connections %d failed; %d exchanges on those that stayed open",
		sum.Sent, sum.Lost, sum.LongestRun, sum.Connects, sum.Refused, sum.Exchanges))
	return sum.gap()
}

func (wa *watch) judge(from, to pod, got seen, limit tolerance) {
	wa.w.t.Helper()
	if got.Sent == 0 || got.Connects == 0 || got.Exchanges == 0 {
		wa.w.t.Errorf("%s did not watch %s: %+v", from.Name, to.Name, got)
	}
	if got.LongestRun > watchLimit && got.RunBegan.Add(got.gap()+settled).After(wa.ended) {
		wa.w.t.Errorf("%s still did not reach %s at the end, so the length of the gap is unknown: %+v", from.Name, to.Name, got)
	}
	if got.gap() > limit.gap || got.Refused > limit.refused || got.Broken != "" {
		wa.w.t.Errorf("%s on %s lost %s on %s for a time, from %.1f s on: %+v", from.Name, from.Node, to.Name, to.Node, got.RunBegan.Sub(wa.w.began).Seconds(), got)
	}
}
