package localport_test

import (
	"context"
	"errors"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"underlay/internal/testing/porttest"
	"underlay/sandbox/localport"
)

// Of ports that are only picked and closed, the listeners would get about 40.
func TestReserve_ChosenForNobodyElse(t *testing.T) {
	reserved := map[int]bool{}
	for range 300 {
		reserved[porttest.Reserve(t).Number] = true
	}
	if len(reserved) != 300 {
		t.Errorf("got %d different ports, want 300", len(reserved))
	}
	for range 1000 {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		listener.Close()
		if reserved[listener.Addr().(*net.TCPAddr).Port] {
			t.Fatalf("a listener got the reserved %s", listener.Addr())
		}
	}
}

func TestReserve_ServerRestarts(t *testing.T) {
	address := porttest.Reserve(t).Loopback()
	for range 2 {
		if _, err := net.Dial("tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("without a server: got %v, want a refusal", err)
		}
		listener, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
		listener.Close()
	}
}

func TestReserve_EndsWithContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		port, err := localport.Reserve(ctx)
		cancel()
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if err := port.KeepAcrossExec(); !errors.Is(err, syscall.EBADF) {
			t.Errorf("got %v, want a closed socket", err)
		}
	})
}

func TestKeepAcrossExec(t *testing.T) {
	inherited := func() int {
		out, err := exec.Command("ls", "-l", "/proc/self/fd").Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Count(string(out), "socket:")
	}
	before := inherited()
	porttest.Reserve(t)
	if err := porttest.Reserve(t).KeepAcrossExec(); err != nil {
		t.Fatal(err)
	}
	if got := inherited() - before; got != 1 {
		t.Errorf("a program inherits %d of two reservations, want the kept one", got)
	}
}

func TestReserve_TooManyOpenFiles(t *testing.T) {
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	_, err := localport.Reserve(t.Context())
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if !errors.Is(err, syscall.EMFILE) {
		t.Errorf("got %v, want EMFILE", err)
	}
}
