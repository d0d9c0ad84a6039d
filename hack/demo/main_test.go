package main

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"underlay/internal/testing/porttest"
)

func TestPage_ServedDuringBuild(t *testing.T) {
	build := exec.CommandContext(t.Context(), "sh", "-c", "echo net/http >&2; read line || true")
	finish, err := build.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	screen, out := io.Pipe()
	reserved := porttest.Reserve(t).Loopback()
	freed := make(chan string, 1)
	go func() {
		defer out.Close()
		address, err := buildBehindPage(t.Context(), reserved, build, out)
		if err != nil {
			t.Error(err)
		}
		freed <- address
	}()
	page := ""
	for lines := bufio.NewScanner(screen); page == "" && lines.Scan(); {
		page = regexp.MustCompile(`http://\S+`).FindString(lines.Text())
	}
	answer, err := http.Get(page + "simulator/state")
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if state, _ := io.ReadAll(answer.Body); !strings.Contains(string(state), "kubernetes-router") {
		t.Errorf("the page shows no router: %s", state)
	}

	finish.Close()
	address := <-freed
	if want := "http://" + address + "/"; page != want {
		t.Errorf("the page was at %s, and the demo gets %s", page, want)
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatalf("the demo cannot listen: %v", err)
	}
	listener.Close()
}

func TestBuild_ShowsOnlyErrors(t *testing.T) {
	for script, want := range map[string]string{"true": "", "echo 'main.go:1: undefined: x' >&2; exit 1": "main.go:1: undefined: x\n"} {
		var out strings.Builder
		_, err := buildBehindPage(t.Context(), "127.0.0.1:0", exec.CommandContext(t.Context(), "sh", "-c", script), &out)
		if out.String() != want || (err != nil) != (want != "") {
			t.Errorf("%s: got %q (%v), want %q", script, out.String(), err, want)
		}
	}
}

func TestListenFlag(t *testing.T) {
	for flags, want := range map[string]string{
		"":                               "127.0.0.1:0",
		"--once --listen":                "127.0.0.1:0",
		"--listen [::1]:8080 --once":     "[::1]:8080",
		"--listen a:1 --listen=b:2":      "b:2",
		"--nodes 4 --listen=localhost:5": "localhost:5",
	} {
		if got := listenFlag(strings.Fields(flags)); got != want {
			t.Errorf("%q: got %s, want %s", flags, got, want)
		}
	}
}
