package app

import (
	"github.com/spf13/cobra"

	"underlay/cmd/underlay/democommand"
	"underlay/sandbox/demo"
)

// NewDemoCommand makes `underlay demo`: the whole product at work on one machine.
func NewDemoCommand() *cobra.Command { return democommand.New(demo.Defaults()) }
