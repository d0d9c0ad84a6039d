package app

import (
	"fmt"

	"github.com/spf13/pflag"

	"underlay/internal/smallfile"
)

// fileFlags name files that the framework reads whole, without a limit.
var fileFlags = []string{
	"kubeconfig", "authentication-kubeconfig", "authorization-kubeconfig",
	"tls-cert-file", "tls-private-key-file", "client-ca-file", "requestheader-client-ca-file",
}

// checkFiles refuses those of them that are too large.
func checkFiles(flags *pflag.FlagSet) error {
	for _, name := range fileFlags {
		if err := smallfile.Check(flags.Lookup(name).Value.String()); err != nil {
			return fmt.Errorf("--%s: %w", name, err)
		}
	}
	return nil
}
