package main

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"underlay/cli/migration"
	csi "underlay/cmd/cinder-csi-plugin/app"
	ccm "underlay/cmd/openstack-cloud-controller-manager/app"
)

// migrationFlags lists the flags of both programs for underlay migrate, which
// checks the arguments of running Pods without linking the programs themselves.
func migrationFlags(b *bytes.Buffer) {
	programs := []struct {
		name    migration.Program
		command *cobra.Command
		own     map[string]bool
	}{
		{migration.ControllerManager, ccm.NewCommand(nil), ccm.OwnFlags()},
		{migration.Driver, csi.NewCommand(), csi.OwnFlags()},
	}
	between := "{"
	for _, p := range programs {
		fmt.Fprintf(b, "%s\n\t%q: [", between, p.name)
		between = "\n\t\t"
		for _, f := range flagsOf(p.command, p.own) {
			line, _ := json.Marshal(f) // strings and a bool cannot fail
			b.WriteString(between)
			b.Write(line)
			between = ",\n\t\t"
		}
		b.WriteString("\n\t]")
		between = ","
	}
	b.WriteString("\n}\n")
}

func flagsOf(command *cobra.Command, own map[string]bool) []migration.Flag {
	var all []migration.Flag
	add := func(f *pflag.Flag) {
		all = append(all, migration.Flag{
			Name: f.Name, Shorthand: f.Shorthand, Type: f.Value.Type(), NoValue: f.NoOptDefVal, Own: own[f.Name],
		})
	}
	command.Flags().VisitAll(add)
	command.PersistentFlags().VisitAll(func(f *pflag.Flag) {
		if command.Flags().Lookup(f.Name) == nil {
			add(f)
		}
	})
	return all
}
