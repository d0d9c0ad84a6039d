package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestRun(t *testing.T) {
	all := []requirement{
		{"here", "what is here", func(context.Context) []string { return nil }, func(context.Context) string { return "half of it" }},
		{"missing", "what is missing", func(context.Context) []string { return []string{"root"} }, nil},
	}
	for name, test := range map[string]struct {
		without, ci string
		want, says  string
		fails       bool
	}{
		"said":               {want: "missing", says: "Left out: what is missing: missing: root."},
		"in part":            {want: "missing", says: "Left out: half of it"},
		"meant":              {without: "missing", ci: "true", want: "missing", says: "Left out: what is missing: UNDERLAY_WITHOUT says so."},
		"chance under CI":    {ci: "true", says: "Left out: what is missing", fails: true},
		"more than is asked": {without: "here", want: "here,missing", says: "Left out: what is here: UNDERLAY_WITHOUT says so."},
	} {
		t.Run(name, func(t *testing.T) {
			env := map[string]string{without: test.without, continuous: test.ci}
			var out, messages strings.Builder
			err := run(t.Context(), all, func(name string) string { return env[name] }, &out, &messages)
			if (err != nil) != test.fails {
				t.Errorf("error %v", err)
			}
			if got := strings.TrimSpace(out.String()); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
			if !strings.Contains(messages.String(), test.says) {
				t.Errorf("said %q, want %q in it", messages.String(), test.says)
			}
		})
	}
}

func TestProgram(t *testing.T) {
	if got := program("coreutils", "no-such-program", "ls")(t.Context()); got != nil {
		t.Errorf("got %v, want nothing", got)
	}
	if got := program("nothing", "no-such-program")(t.Context()); len(got) != 1 {
		t.Errorf("got %v, want one thing that is missing", got)
	}
}

// A cloud without Octavia proves nothing of load balancers.
func TestCloud_MissingServices(t *testing.T) {
	types := "identity network compute load-balancer key-manager block-storage"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		var entries []string
		for _, one := range strings.Fields(types) {
			entries = append(entries, `{"type":"`+one+`"}`)
		}
		w.WriteHeader(http.StatusCreated)
		_, _ = fmt.Fprintf(w, `{"token":{"catalog":[%s]}}`, strings.Join(entries, ","))
	}))
	defer server.Close()
	t.Setenv(realCloud, server.URL+"/v3")
	if got := withoutServices(t.Context()); got != "" {
		t.Errorf("got %q of a cloud that has all", got)
	}
	types = "identity network compute key-manager"
	if got := withoutServices(t.Context()); !strings.Contains(got, "-with octavia,cinder'") {
		t.Errorf("got %q, want what to do", got)
	}
}

// A shell that has read openstack.env names the cloud for longer than that lasts.
func TestCloud_MustAnswer(t *testing.T) {
	server := httptest.NewServer(nil)
	t.Setenv(realCloud, server.URL+"/v3")
	if got := cloud(t.Context()); got != nil {
		t.Errorf("a cloud that answers: got %q, want nothing missing", got)
	}
	server.Close()
	if got := cloud(t.Context()); len(got) != 1 || !strings.Contains(got[0], "unset "+realCloud) {
		t.Errorf("a cloud that is down: got %q, want what to do", got)
	}
}
