package kubernetes_test

import (
	"fmt"
	"slices"
	"testing"

	kube "underlay/sandbox/kubernetes"
)

func TestFreePorts_Reserved(t *testing.T) {
	var all []int
	for range 400 {
		ports, err := kube.FreePorts(t.Context(), 1)
		if err != nil {
			t.Fatal(err)
		}
		if slices.Contains(all, ports[0]) {
			t.Fatalf("port %d is given out twice", ports[0])
		}
		all = append(all, ports...)
	}
	listener, err := kube.Listen(t.Context(), fmt.Sprint("127.0.0.1:", all[0]))
	if err != nil {
		t.Fatal(err)
	}
	if err := listener.Close(); err != nil {
		t.Error(err)
	}
}
