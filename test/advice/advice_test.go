// Package advice follows the commands that the programs print and that delete, detach or reset something. Each row
// creates a problem on the simulator, takes the commands out of the message that the product prints, and runs them.
// The problem must end, no later than without the commands, and nothing healthy may be interrupted.
//
// Time is virtual. The CSI controller, the controller manager and the tool are the real ones. Kubernetes' own
// controllers and the kubelets are a model, which is in kubernetes_test.go.
package advice

import (
	"os"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/klog/v2"

	"underlay/internal/testing/kubetest"
)

func TestMain(m *testing.M) {
	kubetest.HideKubeconfig()
	klog.SetLogger(logr.Discard())
	utilruntime.ErrorHandlers = nil // the default handler sleeps by a clock that the bubbles do not share
	debug.SetGCPercent(800)
	os.Exit(m.Run())
}

var rows = slices.Concat(attachmentRows, volumeRows, snapshotRows, podRows, statusRows, nodeRows, balancerRows, networkRows, toolRows, otherRows)

// row is a problem, and the advice that an operator follows.
type row struct {
	name   string
	create func(*world) problem
	// says is a part of the message.
	says string
	// steps has a part of each command to run, or a phrase of problem.byHand, in order. If the message lacks a step, the
	// operator waits for the next message. Without steps, the message must not delete, detach or reset anything.
	steps []string
	// inUse repeats the row with a pod that uses the volume and must keep running.
	inUse bool
	// endsAlone is true if the problem may end without the steps. Otherwise it must last.
	endsAlone bool

	// followedBy names the test that follows a command that needs more than the simulator, and notFollowed says why no
	// test does. Such a row has only steps.
	followedBy, notFollowed string
}

// problem is what a row has created.
type problem struct {
	// message returns what the product prints about the problem, or "" if it prints nothing yet.
	message func() string
	ended   func() bool
	// meanwhile, if not nil, happens after the first message, whether or not the operator follows it.
	meanwhile func()
	// byHand has what the operator does for a phrase of the message that is not a command.
	byHand map[string]func()
	// values are those of the placeholders, beside the defaults. A command runs once for each value.
	values map[string][]string
	// noChoice is true if the operator is meant to run every destructive command of the first message.
	noChoice bool
}

func TestAdvice_EndsProblem(t *testing.T) {
	for _, r := range rows {
		if r.create == nil {
			continue
		}
		t.Run(r.name, func(t *testing.T) { r.check(t, false) })
		if r.inUse {
			t.Run(r.name+", in use", func(t *testing.T) { r.check(t, true) })
		}
	}
}

// check creates the problem twice, and follows the advice only the first time.
func (r row) check(t *testing.T, inUse bool) {
	var took time.Duration
	r.inWorld(t, inUse, func(w *world, p problem, message string) { took = r.follow(w, p, message) })
	if len(r.steps) == 0 || t.Failed() {
		return
	}
	r.inWorld(t, inUse, func(w *world, p problem, _ string) {
		limit := max(took, 2*time.Minute)
		if r.endsAlone {
			limit = took - tick // a problem is noticed to have ended only at a tick
		}
		if began := time.Now(); w.within(limit, p.ended) {
			w.t.Errorf("the problem ends after %v if left alone, and after %v with the advice", time.Since(began), took)
		}
	})
}

// inWorld creates the problem, waits for its message, and runs the test.
func (r row) inWorld(t *testing.T, inUse bool, test func(w *world, p problem, message string)) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.stop()
		if inUse {
			w.startDatabase()
			w.keep("the database", w.databaseRuns)
		}
		p := r.create(w)
		var message string
		if !w.within(45*time.Minute, func() bool { message = p.message(); return message != "" }) {
			t.Fatalf("there is no message; the events are %q", w.events.all())
		}
		if p.meanwhile != nil {
			p.meanwhile()
		}
		test(w, p, message)
	})
}

// follow takes the steps, and returns the time until the problem has ended.
func (r row) follow(w *world, p problem, message string) time.Duration {
	w.t.Log(message)
	if !strings.Contains(message, r.says) {
		w.t.Fatalf("the message does not say %q", r.says)
	}
	for _, command := range commandsIn(message) {
		mustBeStep := destructive.MatchString(command) && (p.noChoice || len(r.steps) == 0)
		if mustBeStep && !r.hasStepFor(command) {
			w.t.Fatalf("the message has the command %q, want only %q", command, r.steps)
		}
	}
	if len(r.steps) == 0 {
		return 0
	}
	began := time.Now()
	for _, step := range r.steps {
		taken := w.within(5*time.Minute, func() bool {
			if w.take(step, p, message) {
				return true
			}
			message = p.message()
			return w.take(step, p, message)
		})
		if !taken {
			w.t.Fatalf("no message has the step %q; the last one is: %s", step, message)
		}
		w.pass(tick)
	}
	if !w.within(10*time.Minute, p.ended) {
		w.t.Fatalf("the problem has not ended after %q: %s", r.steps, p.message())
	}
	took := time.Since(began)
	w.t.Logf("the problem has ended after %v", took)
	w.pass(time.Minute) // harm may come later
	return took
}

func (r row) hasStepFor(command string) bool {
	return slices.ContainsFunc(r.steps, func(step string) bool { return strings.Contains(command, step) })
}

// take does a step, and reports whether the message has it.
func (w *world) take(step string, p problem, message string) bool {
	if action := p.byHand[step]; action != nil {
		found := strings.Contains(strings.Join(strings.Fields(message), " "), step) // the manual wraps its lines
		if found {
			action()
		}
		return found
	}
	for _, command := range commandsIn(message) {
		if strings.Contains(command, step) {
			for _, filled := range fill(command, p.values) {
				w.run(filled)
			}
			return true
		}
	}
	return false
}

var (
	// printedCommand matches a command up to the end of its line, quotation or clause.
	printedCommand = regexp.MustCompile("(?m)(?:^|[\\s`])((?:openstack|cinder|kubectl|helm|sudo|blkdiscard|wipefs) .*?)(?:`|[.,;]?$|[.,;] | && )")
	// destructive matches the commands that delete, detach or reset something.
	destructive = regexp.MustCompile(` (delete|remove|unset|evacuate|reboot|rebuild|failover|reset-state|cordon|drain|taint|rollback|restart|flush|` +
		`--state|--remove-\S+|--disable\S*|--no-\S+|--replicas=0|--zeroout|--backup|[A-Z]+-)( |$)`)
)

func commandsIn(message string) (commands []string) {
	for _, match := range printedCommand.FindAllStringSubmatch(strings.ReplaceAll(message, " && ", "\n"), -1) {
		commands = append(commands, match[1])
	}
	return commands
}

// fill replaces the placeholders of a command.
func fill(command string, values map[string][]string) []string {
	commands := []string{strings.NewReplacer(" NAMESPACE", " "+namespace, " NODE", " "+firstNode, " NAME", " db").Replace(command)}
	for placeholder, all := range values {
		if !strings.Contains(command, " "+placeholder) {
			continue
		}
		var filled []string
		for _, one := range commands {
			for _, value := range all {
				filled = append(filled, strings.ReplaceAll(one, " "+placeholder, " "+value))
			}
		}
		commands = filled
	}
	return commands
}
