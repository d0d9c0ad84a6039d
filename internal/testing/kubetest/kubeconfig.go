package kubetest

import "os"

// HideKubeconfig keeps this process and its children away from the cluster of whoever runs the tests. A package calls
// it first if a test runs a command that finds a cluster as kubectl does.
func HideKubeconfig() {
	_ = os.Setenv("KUBECONFIG", os.DevNull)    // fails only for an invalid name
	_ = os.Unsetenv("KUBERNETES_SERVICE_HOST") // the account of a Pod that runs the tests
}
