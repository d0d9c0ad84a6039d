//go:build linux

package ovn_test

import "underlay/internal/testing/kubetest"

// underlay cleanup looks at the cluster that kubectl would use.
func init() { kubetest.HideKubeconfig() }
