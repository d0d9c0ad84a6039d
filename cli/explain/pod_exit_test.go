package explain_test

import (
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
)

func TestPod_QuotesErrorOfCrash(t *testing.T) {
	const (
		usage   = "      --user-agent stringArray   Text to add to the User-Agent.\n"
		info    = "I0101 12:00:00.000001       1 main.go:10] Starting\n"
		failure = "E0101 12:00:01.000001       1 run.go:72] "
	)
	synctest.Test(t, func(t *testing.T) {
		w := newCluster(t, 1)
		for name, tt := range map[string]struct{ reason, message, want string }{
			"flag-after-usage":  {"Error", usage + "\nError: unknown flag: --bogus\n", "unknown flag: --bogus."},
			"flag-before-usage": {"Error", "flag provided but not defined: -x\nUsage of /csi-attacher:\n" + usage, "flag provided but not defined: -x."},
			"only-usage":        {"Error", usage + usage, ""},
			"klog":              {"Error", failure + `"command failed" err="no such file"` + "\n" + info, `"command failed" err="no such file".`},
			"klog-with-lines":   {"Error", failure + "\"command failed\" err=<\n\tfirst\n\tsecond\n >\n", `"command failed" err=first second.`},
			"error-then-info":   {"Error", failure + "\"Lost the lease\"\n" + info, `"Lost the lease".`},
			"panic":             {"Error", "panic: nil map\n\ngoroutine 1 [running]:\nmain.main()\n\t/src/main.go:9\n", "panic: nil map."},
			"plain":             {"Error", failure + "earlier\ncannot open /data\x1b[2J\n", `cannot open /data\x1b[2J.`},
			"only-info":         {"Error", info, ""},
			"killed":            {"OOMKilled", failure + "earlier\n", ""},
			"secret-flag":       {"Error", "Error: unknown shorthand flag: 'p' in -password=hunter2", "unknown shorthand flag: 'p' in -password=***."},
			"secret-json":       {"Error", `Error: {"password": "hunter 2"} at https://a:b@keystone/`, `{"password": "***"} at https://***@keystone/.`},
			"long":              {"Error", "Error: " + strings.Repeat("word ", 400) + "end", "end."},
		} {
			pod := stuck(w.pod(name, 0), "CrashLoopBackOff")
			pod.Status.ContainerStatuses[0].LastTerminationState.Terminated = &v1.ContainerStateTerminated{ExitCode: 1, Reason: tt.reason, Message: tt.message}
			w.create(pod)
			chain, err := w.reader().Pod(t.Context(), "shop", pod.Name)
			w.check(chain, err, want{hop: "pod"})
			at := chain.BrokenHop()
			_, got, _ := strings.Cut(at.Cause, "last error was: ")
			if matches := got == tt.want || name == "long" && strings.HasSuffix(got, tt.want); !matches || len(got) > 410 {
				t.Errorf("%s: got %q, want %q", name, got, tt.want)
			}
			if strings.Contains(at.Fix[0], "correct the flag") != strings.Contains(name, "flag") {
				t.Errorf("%s: got the fix %q", name, at.Fix)
			}
		}
	})
}
