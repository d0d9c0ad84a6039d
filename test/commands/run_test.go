package commands_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"underlay/cli/connect"
	"underlay/cli/report"
)

// run records what a user and the cloud see of one command.
type run struct {
	t     *testing.T
	cloud http.RoundTripper
	err   error
	took  time.Duration

	mu             sync.Mutex
	stdout, stderr strings.Builder
	began, printed time.Time
	// silence is the longest time without output.
	silence time.Duration
	// limits has the default rate limit of each service, with some tolerance. tooFast is true if one was exceeded.
	limits   map[string]*rate.Limiter
	tooFast  bool
	requests int
}

// run calls a command with options that connect it to the cloud.
func (w *world) run(command func(target connect.Options, stdout io.Writer) error) *run {
	w.t.Helper()
	r := &run{t: w.t, cloud: w.cloud.Transport(), began: time.Now(), printed: time.Now(), limits: map[string]*rate.Limiter{}}
	w.cloud.ResetCalls()
	r.err = command(connect.Options{CloudConfig: w.conf, Transport: r, Stdin: strings.NewReader(""), Stderr: stream{r, &r.stderr}}, stream{r, &r.stdout})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.took = time.Since(r.began)
	w.t.Logf("exit code %d after %s, with %d requests and %d lines", report.ExitCode(r.err), r.took.Round(100*time.Millisecond), r.requests, r.lines())
	return r
}

// RoundTrip implements http.RoundTripper.
func (r *run) RoundTrip(request *http.Request) (*http.Response, error) {
	service, _, _ := strings.Cut(strings.TrimPrefix(request.URL.Path, "/"), "/")
	r.mu.Lock()
	if r.limits[service] == nil {
		r.limits[service] = rate.NewLimiter(20, 45)
	}
	r.requests, r.tooFast = r.requests+1, r.tooFast || !r.limits[service].Allow()
	r.mu.Unlock()
	return r.cloud.RoundTrip(request)
}

// stream is standard output or standard error.
type stream struct {
	*run
	text *strings.Builder
}

func (s stream) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.silence, s.printed = max(s.silence, time.Since(s.printed)), time.Now()
	return s.text.Write(p)
}

func (r *run) lines() int { return strings.Count(r.stdout.String(), "\n") }

// want checks the exit code, the words in the output or the error, the rate limit, and that the command was never silent
// for long.
func (r *run) want(code int, words ...string) {
	r.t.Helper()
	text := r.stdout.String() + fmt.Sprint(r.err)
	missing := slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
	if report.ExitCode(r.err) != code || missing {
		r.t.Errorf("want exit code %d and %q, but the output ends with:\n%s", code, words, text[max(len(text)-1500, 0):])
	}
	if r.tooFast || r.silence > 13*time.Second {
		r.t.Errorf("silent for %s; rate limit exceeded: %t", r.silence, r.tooFast)
	}
}

// wantLargeRun checks the duration and the length of the output.
func (r *run) wantLargeRun(s size) {
	r.t.Helper()
	if limit := 25 * (s.services + s.claims); r.took > 10*time.Minute || r.lines() > limit {
		r.t.Errorf("got %d lines after %s, want at most %d within 10 minutes", r.lines(), r.took, limit)
	}
}

func (r *run) wantJSON() {
	r.t.Helper()
	if !json.Valid([]byte(r.stdout.String())) || !strings.Contains(r.stderr.String(), "steps done") {
		r.t.Errorf("want JSON on stdout and progress on stderr, got\n%s\n%s", &r.stdout, &r.stderr)
	}
}
