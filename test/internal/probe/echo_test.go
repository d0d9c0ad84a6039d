//go:build linux

package main

import (
	"net"
	"testing"
	"time"
)

func TestEcho_AnswersFromAskedAddress(t *testing.T) {
	server, err := listenForDatagrams(":0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close() }()
	go echoPackets(server)
	_, port, _ := net.SplitHostPort(server.LocalAddr().String())

	// The route back to the client has the source 127.0.0.1.
	client, err := new(net.Dialer).DialContext(t.Context(), "udp", "127.0.0.2:"+port)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	if err := client.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Write([]byte("hello")); err != nil {
		t.Fatal(err)
	}
	answer := make([]byte, 16)
	if n, err := client.Read(answer); err != nil || string(answer[:n]) != "hello" {
		t.Errorf("got %q and the error %v, want hello", answer[:n], err)
	}
}
