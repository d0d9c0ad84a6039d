// Package charts uses the charts as people do: with the real helm, on a real API
// server, with values files as they are found in the wild.
package charts_test

import (
	"os"
	"testing"

	"underlay/test/internal/helm"
)

func TestMain(m *testing.M) { os.Exit(helm.Main(m)) }
