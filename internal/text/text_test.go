package text_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"pgregory.net/rapid"

	_ "underlay/internal/testing/seeded"
	"underlay/internal/text"
)

// harmless reports whether s is UTF-8 without a character that a terminal acts on.
func harmless(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool {
		return unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
	})
}

func TestLine(t *testing.T) {
	for given, want := range map[string]string{
		"":                            "",
		`Köln: "dmz" isn't \ 東京  ✓`:   `Köln: "dmz" isn't \ 東京  ✓`,
		"one\r\n\ttwo\n":              "one two",
		"\x1b[32mdmz\x00\x7f":         `\x1b[32mdmz\x00\x7f`,
		"\u009b2J\u0085":              `\u009b2J\u0085`,
		"a\u202eb\u2066c\u2028\u200b": `a\u202eb\u2066c\u2028\u200b`,
		"caf\xe9 \x9b":                `caf\xe9 \x9b`,
	} {
		if got := text.Line(given); got != want {
			t.Errorf("Line(%q) = %q, want %q", given, got, want)
		}
	}
}

func TestMessage_KeepsCauseAndAdvice(t *testing.T) {
	word, words := strings.Repeat("x", 200_000), strings.Repeat("x ", 100_000)
	for name, message := range map[string]string{
		"two long words": "class " + word + " is unknown in " + word + "; use dmz",
		"many words":     "class " + words + " is unknown; use dmz",
		"short values":   "class " + text.Short(words) + " is unknown in " + text.Short(words) + "; use dmz",
	} {
		got := text.Message(message)
		if len(got) > text.MaxMessage || !strings.HasPrefix(got, "class x") || !strings.Contains(got, " is unknown") || !strings.HasSuffix(got, "; use dmz") {
			t.Errorf("%s: got %d bytes: %.2000s", name, len(got), got)
		}
	}
}

func FuzzFit(f *testing.F) {
	for _, seed := range []string{"", "a\nb", "\x1b[0m", "\xff\xc2", "\u202e", strings.Repeat("é\x00 ", 900), "http://a:b@c"} {
		f.Add(seed, uint16(2))
		f.Add(seed, uint16(100))
	}
	f.Fuzz(func(t *testing.T, s string, limit uint16) {
		if got := text.Fit(s, int(limit)); len(got) > int(limit) || !harmless(got) {
			t.Errorf("Fit(%q, %d) = %q", s, limit, got)
		}
		if got := text.Short(s); len(got) > text.MaxValue || utf8.ValidString(s) && !utf8.ValidString(got) {
			t.Errorf("Short(%q) = %q", s, got)
		}
	})
}

func TestError(t *testing.T) {
	if got := text.Error(nil); got != nil {
		t.Errorf("got %v for nil", got)
	}
	if got := text.Error(io.EOF); got != io.EOF { //nolint:errorlint // the framework compares errors
		t.Errorf("got %#v, want the error itself", got)
	}
	if got := text.Error(fmt.Errorf("read\n\x1b: %w", io.EOF)); got.Error() != `read \x1b: EOF` || !errors.Is(got, io.EOF) {
		t.Errorf("got %q, want one line that wraps the cause", got)
	}
}

func TestRedact(t *testing.T) {
	const begin, end = "-----BEGIN EC PRIVATE KEY-----", "-----END EC PRIVATE KEY-----"
	for given, want := range map[string]string{
		`Get "https://me:hunter2@api:6443/v1": EOF`:                 `Get "https://***@api:6443/v1": EOF`,
		"socks5://token@proxy and http://a:b@c@proxy/":              "socks5://***@proxy and http://***@proxy/",
		`parse "http://me:hun/ter#2@proxy:3128"`:                    `parse "http://***@proxy:3128"`,
		"map[Proxy-Authorization:[Basic bWU6aHVudGVyMg=]]":          "map[Proxy-Authorization:[Basic ***]]",
		`{"Authorization": "Bearer ey.J-h_b"}`:                      `{"Authorization": "Bearer ***"}`,
		"key " + begin + "\nMHcC\n" + end + " is no name":           "key *** is no name",
		`"` + begin + `\nMHcC" is no name`:                          `"***" is no name`,
		`parse "http://me:a/b@proxy": invalid port ":a" after host`: `parse "http://***@proxy": invalid port *** after host`,

		"oci://registry:5000/image@sha256:0a": "oci://registry:5000/image@sha256:0a",
		"https://[fd00::1]:5000/users/a@b":    "https://[fd00::1]:5000/users/a@b",
		"https://keystone/v3 denies me@corp":  "https://keystone/v3 denies me@corp",
	} {
		if got := text.Redact(given); got != want {
			t.Errorf("Redact(%q) = %q, want %q", given, got, want)
		}
	}
}

func TestCommandf(t *testing.T) {
	const get text.Command = "kubectl get"
	for got, want := range map[text.Command]text.Command{
		text.Commandf("%s pods -l %s --port %s", get, "app=web,tier=a", 80): "kubectl get pods -l app=web,tier=a --port 80",
		text.Commandf("show %s %s", "", "it's $(here)"):                     `show '' 'it'\''s $(here)'`,
		text.Commandf("show %s %s %s", "--all", "~", "=ls"):                 "show ./--all '~' '=ls'",
		text.Commandf("# point %s there", "a\nb"):                           `# point 'a\nb' there`,
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// A real shell gets each value as one word that is no option, and a printable one unchanged. The only commands that a
// value can spell are echo and names that do not exist.
func TestCommandf_InShell(t *testing.T) {
	piece := rapid.SampledFrom([]string{
		"'", `"`, `\`, "$(echo x)", "`echo x`", "$x", ";echo x", "&", "|", "#", "*", "~", "{x,x}", "!", "%s", "=", "-", " ", "x", "é",
		"\n", "\r", "\x00", "\x1b", "\u202e", "\xff", strings.Repeat("'", 400), strings.Repeat("x", 1100),
	})
	value := rapid.Map(rapid.SliceOfN(piece, 0, 6), func(pieces []string) string { return strings.Join(pieces, "") })
	dir := t.TempDir()
	rapid.Check(t, func(r *rapid.T) {
		values := rapid.SliceOfN(value, 1, 20).Draw(r, "values")
		var script strings.Builder
		for _, v := range values {
			for _, line := range []text.Command{text.Commandf("# about %s", v), text.Commandf(`printf '%%s\n' %s`, v)} {
				if got := text.Line(string(line)); got != string(line) || !harmless(got) {
					r.Fatalf("the line %q is shown as %q", line, got)
				}
				script.WriteString(string(line) + "\n")
			}
		}
		sh := exec.CommandContext(t.Context(), "sh", "-c", script.String())
		sh.Dir = dir
		out, err := sh.CombinedOutput()
		words := strings.Split(strings.TrimSuffix(string(out), "\n"), "\n")
		if err != nil || len(words) != len(values) {
			r.Fatalf("got %q, %v, want %d words from:\n%s", words, err, len(values), &script)
		}
		for i, v := range values {
			exact := harmless(v) && len(v) <= text.MaxValue-1 && !strings.HasPrefix(v, "-")
			if strings.HasPrefix(words[i], "-") || exact && words[i] != v {
				r.Errorf("the shell got %q for %q", words[i], v)
			}
		}
	})
}

func FuzzMapJSON(f *testing.F) {
	f.Add("key", "value")
	f.Add(`a":\`, "\x1b\u009b<\": \xff\\")
	f.Fuzz(func(t *testing.T, key, value string) {
		value = string([]rune(value)) // as JSON has it
		given, errGiven := json.Marshal(map[string][]string{key: {value, value}})
		want, errWant := json.Marshal(map[string][]string{key: {text.Line(value), text.Line(value)}})
		var got bytes.Buffer
		json.HTMLEscape(&got, text.MapJSON(given, text.Line))
		if errGiven != nil || errWant != nil || got.String() != string(want) {
			t.Errorf("got %s, want %s (%v, %v)", &got, want, errGiven, errWant)
		}
	})
}
