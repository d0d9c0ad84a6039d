// Command demo is what `make demo` runs. It serves the live page of the simulated cloud while
// Underlay compiles, and then becomes run-demo, which serves the page at the same address.
// Its arguments are the flags of `underlay demo`.
//
// It imports the simulator alone: Kubernetes' libraries take minutes to compile.
package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"underlay/sandbox/localport"
	simulator "underlay/sandbox/openstack"
)

// progressPeriod is the time between two lines of progress.
const progressPeriod = 15 * time.Second

// anyPort is the default of --listen.
const anyPort = "127.0.0.1:0"

func main() {
	err := run(context.Background(), os.Args[1:])
	_, _ = fmt.Fprintln(os.Stderr, "Error:", err)
	os.Exit(1)
}

// run returns only if it fails.
func run(ctx context.Context, flags []string) error {
	address := listenFlag(flags)
	if address == anyPort {
		port, err := localport.Reserve(ctx)
		if err != nil {
			return err
		}
		if err := port.KeepAcrossExec(); err != nil {
			return err
		}
		address = port.Loopback()
	}
	build := exec.CommandContext(ctx, cmp.Or(os.Getenv("MAKE"), "make"), "--silent", "build-demo")
	build.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -v")
	stopDownload := downloadKubernetes(ctx, flags)
	address, err := buildBehindPage(ctx, address, build, os.Stdout)
	stopDownload()
	if err != nil {
		return err
	}
	return syscall.Exec("bin/demo/run-demo", slices.Concat([]string{"run-demo"}, flags, []string{"--listen", address}), os.Environ())
}

// downloadKubernetes fills Go's module cache in the background, unless the user has a Kubernetes. The demo
// downloads what is still missing after stop, and reports errors.
func downloadKubernetes(ctx context.Context, flags []string) (stop func()) {
	hasCluster := slices.ContainsFunc(flags, func(flag string) bool { return strings.HasPrefix(flag, "--kubeconfig") })
	if hasCluster || os.Getenv("KUBEBUILDER_ASSETS") != "" {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	download := exec.CommandContext(ctx, "go", "list", "-mod=readonly", "-modfile=sandbox/kubernetes/build/kubernetes.mod", "-deps",
		"go.etcd.io/etcd/server/v3", "k8s.io/kubernetes/cmd/kube-apiserver")
	_ = download.Start()
	return func() {
		cancel()
		_ = download.Wait()
	}
}

// listenFlag returns the last --listen of the flags, or its default.
func listenFlag(flags []string) string {
	address := anyPort
	for i, flag := range flags {
		if value, ok := strings.CutPrefix(flag, "--listen="); ok {
			address = value
		} else if flag == "--listen" && i+1 < len(flags) {
			address = flags[i+1]
		}
	}
	return address
}

// buildBehindPage serves the page while build runs, and returns its address, which is free again.
// It writes nothing where nothing has to be compiled.
func buildBehindPage(ctx context.Context, address string, build *exec.Cmd, out io.Writer) (string, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return "", fmt.Errorf("serve the simulated cloud: %w", err)
	}
	server := &http.Server{Handler: emptyCloud(), ReadHeaderTimeout: 10 * time.Second}
	go func() { _ = server.Serve(listener) }() // it ends with Close
	defer func() { _, _ = server.Close(), listener.Close() }()

	output, err := build.StderrPipe()
	if err == nil {
		build.Stdout = build.Stderr
		err = build.Start()
	}
	if err != nil {
		return "", fmt.Errorf("build Underlay: %w", err)
	}
	followed := follow(output, out, "http://"+listener.Addr().String()+"/")
	if err := errors.Join(followed, build.Wait()); err != nil {
		return "", fmt.Errorf("build Underlay: %w", err)
	}
	return listener.Addr().String(), nil
}

// emptyCloud is the cloud of the demo before its first node boots.
func emptyCloud() *simulator.Cloud {
	cloud := simulator.New(simulator.Options{Name: "simulator"})
	public := cloud.AddNetwork(simulator.NetworkSpec{Name: "public", Subnets: []string{"172.24.4.0/24"}, External: true})
	nodes := cloud.AddNetwork(simulator.NetworkSpec{Name: "kubernetes-net", Subnets: []string{"192.168.11.0/24"}})
	cloud.AddRouter(simulator.RouterSpec{Name: "kubernetes-router", SubnetIDs: nodes.SubnetIDs, ExternalNetworkID: public.ID})
	return cloud
}

// follow turns what `go build -v` writes into lines of progress. Other lines, such as
// those of errors, are passed on.
func follow(build io.Reader, out io.Writer, page string) error {
	var modules, packages int
	began, shown := time.Now(), time.Time{}
	lines := bufio.NewScanner(build)
	for lines.Scan() {
		switch line := lines.Text(); {
		case strings.HasPrefix(line, "go: downloading "):
			modules++
		case line != "" && !strings.ContainsAny(line, " \t"):
			packages++
		default:
			_, _ = fmt.Fprintln(out, line)
			continue
		}
		switch {
		case shown.IsZero():
			_, _ = fmt.Fprintf(out, "\n Live page of the simulated OpenStack: %s\n The nodes appear after Underlay and Kubernetes have been built.\n\n", page)
			shown = time.Now()
		case time.Since(shown) >= progressPeriod:
			_, _ = fmt.Fprintf(out, " %4ds  building Underlay: %d modules downloaded, %d packages compiled\n", int(time.Since(began).Seconds()), modules, packages)
			shown = time.Now()
		}
	}
	return lines.Err()
}
