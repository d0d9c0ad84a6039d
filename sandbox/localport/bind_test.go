package localport

import (
	"errors"
	"syscall"
	"testing"
)

func TestBind_ReturnsErrors(t *testing.T) {
	if _, err := bind(-1); !errors.Is(err, syscall.EBADF) {
		t.Errorf("without a socket: got %v, want EBADF", err)
	}
	socket, err := newSocket()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Close(socket) }()
	if _, err := bind(socket); err != nil {
		t.Fatal(err)
	}
	if _, err := bind(socket); !errors.Is(err, syscall.EINVAL) {
		t.Errorf("with a bound socket: got %v, want EINVAL", err)
	}
}
