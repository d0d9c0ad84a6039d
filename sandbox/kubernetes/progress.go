package kubernetes

import (
	"fmt"
	"io"
	"time"
)

// Phase is what Build is doing.
type Phase string

// The phases of one program, in order; Found and Built are the ends.
const (
	Waiting     Phase = "waiting for another build"
	Downloading Phase = "downloading modules"
	Compiling   Phase = "compiling"
	Linking     Phase = "linking"
	Found       Phase = "found"
	Built       Phase = "built"
)

// Progress is one look at a running Build. While a program is being made there
// is one at least every second.
type Progress struct {
	Phase Phase
	// Program is "kubernetes" while several programs are compiled together.
	Program string
	// Path is the binary, in Found and Built.
	Path string
	// Done counts modules while downloading and packages while compiling.
	Done int
	// Total is the number of packages of the program that have to be compiled; 0 = not known.
	Total int
	// Elapsed is the time since Build began.
	Elapsed time.Duration
}

// Describe returns the progress in one line.
func (p Progress) Describe() string {
	switch p.Phase {
	case Downloading:
		return fmt.Sprintf("%s: downloading modules, %d so far", p.Program, p.Done)
	case Compiling:
		if p.Total == 0 {
			return fmt.Sprintf("%s: compiling, %d packages so far", p.Program, p.Done)
		}
		return fmt.Sprintf("%s: compiling, %d of %d packages", p.Program, p.Done, p.Total)
	case Found, Built:
		return fmt.Sprintf("%s: %s, %s", p.Program, p.Phase, p.Path)
	default:
		return fmt.Sprintf("%s: %s", p.Program, p.Phase)
	}
}

// BuildHint announces the long first build.
const BuildHint = "building Kubernetes " + KubernetesVersion + " and etcd " + EtcdVersion +
	" from source: this takes several minutes, once"

// LogProgress writes progress as plain lines, for logs and test output: every change of phase, and
// otherwise one line in ten seconds.
func LogProgress(w io.Writer) func(Progress) {
	var last Progress
	hinted := false
	return func(p Progress) {
		if p.Phase == Found {
			return
		}
		if !hinted && p.Phase != Waiting {
			_, _ = fmt.Fprintln(w, BuildHint)
			hinted = true
		}
		same := p.Phase == last.Phase && p.Program == last.Program
		if same && p.Elapsed-last.Elapsed < 10*time.Second {
			return
		}
		last = p
		_, _ = fmt.Fprintf(w, "%4ds  %s\n", int(p.Elapsed.Seconds()), p.Describe())
	}
}
