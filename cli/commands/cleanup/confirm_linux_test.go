package cleanup

import (
	"fmt"
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"underlay/cli/connect"
)

func TestExecute_FollowsAnswerOnTerminal(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	keyboard, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	defer keyboard.Close()
	must(unix.IoctlSetPointerInt(int(keyboard.Fd()), unix.TIOCSPTLCK, 0))
	number, err := unix.IoctlGetUint32(int(keyboard.Fd()), unix.TIOCGPTN)
	must(err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	defer terminal.Close()

	for answer, want := range map[string]bool{"no\n": false, "yes\n": true} {
		_, err := keyboard.WriteString(answer)
		must(err)
		if got := runsSteps(t, Options{Target: connect.Options{Stdin: terminal}}); got != want {
			t.Errorf("answer %q: steps ran: %t", answer, got)
		}
	}
}
