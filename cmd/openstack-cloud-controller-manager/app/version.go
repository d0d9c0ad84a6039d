package app

import (
	"fmt"

	"github.com/spf13/cobra"
	base "k8s.io/component-base/version"

	"underlay/internal/version"
)

// printVersion answers --version and --version=raw in the framework's form, and reports whether either was given. The
// framework's own answer has no version after a plain go build.
func printVersion(cmd *cobra.Command) (bool, error) {
	info := base.Get()
	info.GitVersion = version.Get()
	format, asked := map[string]string{"true": "Kubernetes %s\n", "raw": "%#v\n"}[cmd.Flags().Lookup("version").Value.String()]
	if !asked {
		return false, nil
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), format, info)
	return true, err
}
