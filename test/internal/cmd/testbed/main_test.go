//go:build linux

package main

import (
	"errors"
	"flag"
	"strings"
	"testing"
)

func TestDown_PrintsUnset(t *testing.T) {
	for address, want := range map[string]string{"": "", "http://127.0.0.1:5000/v3": "unset UNDERLAY_OPENSTACK"} {
		t.Setenv("UNDERLAY_OPENSTACK", address)
		var out strings.Builder
		if err := forget(&out); err != nil || !strings.Contains(out.String(), want) || (want == "") != (out.Len() == 0) {
			t.Errorf("with %q: got %q (%v), want %q", address, out.String(), err, want)
		}
	}
}

func TestUsage(t *testing.T) {
	for name, test := range map[string]struct {
		args []string
		want string // in what is printed or in the error
	}{
		"nothing":         {nil, "say up, fetch, down, sweep or run"},
		"sideways":        {[]string{"sideways"}, "say up, fetch, down, sweep or run"},
		"both":            {[]string{"up", "down"}, "say up, fetch, down, sweep or run"},
		"run nothing":     {[]string{"run"}, "say up, fetch, down, sweep or run"},
		"no number":       {[]string{"-port", "nova", "up"}, "invalid value"},
		"no such port":    {[]string{"-port", "nowa=1", "up"}, "keystone"},
		"no such flag":    {[]string{"-colour", "up"}, "-port-offset"},
		"no such service": {[]string{"-with", "octopus", "up"}, "octavia"},
		"help":            {[]string{"-h"}, "the packages stay"},
		"port too large":  {[]string{"-port", "nova=70000", "up"}, "invalid value"},
	} {
		t.Run(name, func(t *testing.T) {
			var out, messages strings.Builder
			err := run(t.Context(), append([]string{"-dir", t.TempDir()}, test.args...), &out, &messages)
			if err == nil {
				t.Fatal("no error")
			}
			if got, want := errors.Is(err, flag.ErrHelp), name == "help"; got != want {
				t.Errorf("%v is help: got %t, want %t", err, got, want)
			}
			if output := messages.String() + err.Error(); !strings.Contains(output, test.want) {
				t.Errorf("got %q, want %q in it", output, test.want)
			}
			if out.Len() > 0 {
				t.Errorf("something was done: %s", out.String())
			}
		})
	}
}
