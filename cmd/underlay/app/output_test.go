package app

import (
	"bytes"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/fatih/color"
	v1 "k8s.io/api/core/v1"

	"underlay/internal/testing/kubetest"
)

// unruly has all that output must not have.
var unruly = "a\nforged\r\x1b[2J\u009b\u202e" + strings.Repeat("x ", 100_000)

func checkOutput(t *testing.T, what, got string) {
	t.Helper()
	if len(got) > 10_000 || strings.ContainsAny(got, "\r\u009b\u202e") || strings.Contains(got, "\x1b[2J") || strings.Contains(got, "\nforged") || !strings.Contains(got, "forged") {
		t.Errorf("%s: got %d bytes: %.400q", what, len(got), got)
	}
}

func TestOutput_TextStaysText(t *testing.T) {
	for name, write := range map[string]func(*bytes.Buffer, *page){
		"line":     func(out *bytes.Buffer, _ *page) { line(out, "%v", errors.New(unruly)) },
		"painted":  func(out *bytes.Buffer, p *page) { line(out, "%s", p.paint(unruly, color.Bold)) },
		"sentence": func(out *bytes.Buffer, p *page) { p.print(out, "Server %s", unruly) },
		"task": func(out *bytes.Buffer, p *page) {
			line(out, "%s", (&task{state: failed, text: unruly, err: errors.New("denied")}).outcome(p))
		},
		"table": func(out *bytes.Buffer, p *page) {
			names := table{head: []string{"NAME", "STATE"}}
			names.add(plain(unruly), plain("up"))
			names.write(out, p)
		},
		"JSON": func(out *bytes.Buffer, _ *page) {
			var decoded map[string]string
			if err := errors.Join(writeIndented(out, map[string]string{"name": unruly}), json.Unmarshal(out.Bytes(), &decoded)); err != nil {
				t.Fatal(err)
			}
			out.WriteString(decoded["name"])
		},
	} {
		for _, p := range []*page{{}, {colored: true}} {
			var out bytes.Buffer
			write(&out, p)
			checkOutput(t, name, out.String())
		}
	}
}

func TestPlan_AnnotationsStayText(t *testing.T) {
	for _, key := range []string{"class", "lb-provider", "port-description"} {
		w := newLiving(t)
		w.serve()
		kubetest.Update(t, w.kube.CoreV1().Services("shop"), "web", func(s *v1.Service) {
			s.Annotations = map[string]string{"loadbalancer.openstack.org/" + key: unruly}
		})
		for _, format := range []string{"text", "json"} {
			_, out := w.plan(func(o *clusterOptions) { o.output = format })
			checkOutput(t, key+" as "+format, out)
		}
	}
}
