//go:build linux

package lab

import (
	"context"
	"net"
	"net/http/httptest"
	"os"
	"syscall"
	"testing"
	"time"

	"underlay/internal/testing/skip"
	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/tenant"
)

func TestInterrupt_EndsWaits(t *testing.T) {
	l := &Lab{}
	l.catchSignals(t.Context())
	defer l.releaseSignals()
	ctx, cancel := l.Interruptible(t.Context())
	defer cancel()
	if l.Interrupted() || ctx.Err() != nil {
		t.Fatal("interrupted without a signal")
	}
	if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	select {
	case <-ctx.Done():
	case <-time.After(time.Minute):
		t.Fatal("the wait goes on after SIGTERM")
	}
	if !l.Interrupted() {
		t.Error("not interrupted after SIGTERM")
	}
}

// Close runs when the context has ended, and needs the relays on both sides of the enclosure.
func TestInterrupt_CloudStaysInReach(t *testing.T) {
	server := httptest.NewServer(simulator.New(simulator.Options{}))
	defer server.Close()
	for name, value := range map[string]string{
		realCloud: simulator.IdentityURL(server.URL), skip.Variable: "", skip.LabsVariable: "all",
		"OS_USERNAME": "demo", "OS_PASSWORD": "simulated", "OS_PROJECT_NAME": "demo", "OS_REGION_NAME": "RegionOne",
	} {
		t.Setenv(name, value)
	}
	t.Chdir(t.TempDir()) // the path of a socket must be short
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	outside := Options{Dir: "."}
	if err := outside.OpenRealCloud(ctx); err != nil {
		t.Fatal(err)
	}
	// The server holds its port on 127.0.0.1, so nobody is given it for all addresses.
	_, port, _ := net.SplitHostPort(server.Listener.Addr().String())
	entrance := net.JoinHostPort("127.0.0.2", port)
	inside := Options{Relays: map[string]string{entrance: outside.Relays[server.Listener.Addr().String()]}}
	if err := inside.openRelays(ctx); err != nil {
		t.Fatal(err)
	}

	interrupt()
	account := *outside.Account
	account.AuthURL = simulator.IdentityURL("http://" + entrance)
	if _, err := tenant.Login(t.Context(), account); err != nil {
		t.Errorf("after the interrupt: %v", err)
	}
}
