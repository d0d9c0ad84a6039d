package upgrade_test

import (
	"flag"
	"log"
	"testing"

	"underlay/internal/testing/kubetest"
)

func TestMain(m *testing.M) {
	kubetest.HideKubeconfig() // underlay cleanup looks at the cluster that kubectl would use
	// These tests mostly wait. The command line is parsed later, so -parallel overrides this default.
	if err := flag.Set("test.parallel", "6"); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
