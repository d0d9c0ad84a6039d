package controller

import (
	"strings"
	"testing"
	"unicode"
)

// Whatever a class calls its parameters, the message is one line that fits into an event.
func FuzzUnknownParameters(f *testing.F) {
	for _, name := range []string{"", "/", "tpye", "metadata", "metdata/\n", "\x1b[2J", strings.Repeat("long", 1000)} {
		f.Add(name)
	}
	f.Fuzz(func(t *testing.T, name string) {
		unknown, _ := storageClass.read(map[string]string{name: "{}"}, &createRequest{metadata: map[string]string{}})
		if text := unknown.String(); len(text) > 1024 || strings.ContainsFunc(text, unicode.IsControl) {
			t.Errorf("got %q", text)
		}
	})
}
