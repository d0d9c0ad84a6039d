package config_test

import (
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"underlay/pkg/config"
)

// encodings convert a text to the forms in which editors save it.
var encodings = map[string]func(string) (string, error){
	"UTF-8":          unicode.UTF8.NewEncoder().String,
	"UTF-8 with BOM": unicode.UTF8BOM.NewEncoder().String,
	"UTF-16LE":       unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String,
	"UTF-16BE":       unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().String,
}

func TestDecode_EncodingsAndLineEnds(t *testing.T) {
	const password = "pä߀🔑"
	for name, encode := range encodings {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			save := func(text string) string {
				content, err := encode(strings.ReplaceAll(text, "\n", end))
				if err != nil {
					t.Fatal(err)
				}
				return content
			}
			env, dir := environment(t, nil, map[string]string{
				"cwd/clouds.yaml": save(soundClouds), "cwd/secure.yaml": save("clouds:\n  it:\n    auth:\n      password: " + password + "\n"),
			})
			for _, text := range []string{strings.Replace(sound, "password=p", "password="+password, 1), useClouds} {
				got, report := config.Read(strings.NewReader(save(text+"[LoadBalancer]\ninternal-lb=true\n")), "cloud.conf", env)
				expect(t, report, dir, nil)
				if got.Global.Password != password || !got.LoadBalancer.InternalLB {
					t.Errorf("%s, %q: got the password %q and internal-lb=%v", name, end, got.Global.Password, got.LoadBalancer.InternalLB)
				}
			}
			_, report := read(save(sound + "---\n"))
			expect(t, report, dir, []string{"error cloud.conf:8: "})
			env, dir = environment(t, nil, map[string]string{"cwd/clouds.yaml": save(strings.Replace(soundClouds, marker, "*"+marker, 1))})
			_, report = config.Read(strings.NewReader(save(useClouds)), "cloud.conf", env)
			expect(t, report, dir, []string{"error DIR/cwd/clouds.yaml:7: "})
		}
	}
}

func TestDecode_Latin1PasswordIsRejected(t *testing.T) {
	const password = marker + "\xe4"
	for _, mark := range []string{"", "\ufeff"} {
		env, dir := environment(t, nil, map[string]string{"cwd/clouds.yaml": mark + strings.Replace(soundClouds, marker, password, 1)})
		for text, place := range map[string]string{sound + "password=" + password: "cloud.conf:8: ", useClouds: "DIR/cwd/clouds.yaml:7: "} {
			got, report := config.Read(strings.NewReader(mark+text), "cloud.conf", env)
			expect(t, report, dir, []string{"error " + place})
			if strings.Contains(got.Global.Password+everything(report), marker) {
				t.Errorf("%s the password is used or shown", place)
			}
		}
	}
}

func TestInvisibleCharacter_DoesNotTurnProtectionOff(t *testing.T) {
	const setting = "[LoadBalancer]\ninternal-lb=true"
	for _, invisible := range []string{"\u00a0", "\u200b", "\u200d", "\ufeff", "\r"} {
		for i := range len(setting) + 1 {
			text := setting[:i] + invisible + setting[i:]
			if got, report := read(sound + text + "\n"); !got.LoadBalancer.InternalLB && report.Count(config.Error) == 0 {
				t.Errorf("%q: the setting has no effect, and there is no error", text)
			}
		}
	}
}

// A shell keeps the carriage returns of an openrc with Windows line ends in the values.
func TestEnvironment_WindowsLineEnds(t *testing.T) {
	env, dir := environment(t, map[string]string{"OS_AUTH_URL": "https://k/v3", "OS_USER_ID": "u", "OS_PASSWORD": marker + "\r", "OS_PROJECT_ID": "p"}, nil)
	got, report := config.Read(strings.NewReader("[Global]\n"), "cloud.conf", env)
	expect(t, report, dir, []string{"warning OS_PASSWORD: [Global] password: leading or trailing whitespace is part of the value;"})
	if got.Global.Password != marker+"\r" || strings.Contains(everything(report), marker) {
		t.Error("the password is changed or shown")
	}
}

func TestQuoting_AdviceHasNoWhitespace(t *testing.T) {
	for _, space := range []string{`\r`, `\r\n`, `\v`, `\u3000`} {
		env, _ := environment(t, nil, map[string]string{"cwd/clouds.yaml": strings.Replace(soundClouds, ": R\n", `: "R`+space+`"`, 1)})
		_, report := config.Read(strings.NewReader(useClouds), "cloud.conf", env)
		if got := lines(report, config.Warning); len(got) != 1 || !strings.HasSuffix(got[0], "write region=R") {
			t.Errorf("%s: got %q, want the advice region=R", space, got)
		}
	}
}
