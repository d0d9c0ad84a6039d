// Package configcheck is `underlay config check`: it reads a cloud.conf, runs cli/preflight on its cloud if asked, and
// prints both.
package configcheck

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path/filepath"

	"underlay/cli/connect"
	"underlay/cli/locate"
	"underlay/cli/preflight"
	"underlay/cli/report"
	"underlay/internal/smallfile"
	"underlay/pkg/config"
)

// The exit codes.
const (
	ExitWarnings = 1 // warnings, with Strict
	ExitErrors   = 2 // errors, or arguments that cannot be used
)

// Command is one call of `underlay config check`.
type Command struct {
	// File is a cloud.conf, or "-" for standard input. With Cloud it may be "", for the credentials of Target.OSCloud or of
	// the environment.
	File string
	// Target has standard input, and completes the suggested commands.
	Target       connect.Options
	Strict, JSON bool
	// AllowClusterCIDR checks the file as the controller manager reads it with --allow-cluster-cidr.
	AllowClusterCIDR bool
	// Cloud turns the checks of the cloud on. Run sets the Config and Connect of Preflight.
	Cloud     bool
	Preflight preflight.Options
}

// Run checks the file and, if that can be used and Cloud is set, the cloud.
func (c *Command) Run(ctx context.Context, out io.Writer) error {
	name, conf, checked := c.read()
	if c.AllowClusterCIDR {
		config.AllowClusterCIDR(conf, &checked)
	}
	if !c.JSON {
		if err := c.showFile(out, name, checked); err != nil {
			return fmt.Errorf("write report: %w", err)
		}
	}
	var results []preflight.Result
	if c.Cloud && checked.Err() == nil {
		if !c.JSON {
			showEndpoints(out, conf)
		}
		results = c.checkCloud(ctx, conf)
	}
	if !c.JSON {
		showResults(out, report.NewPage(out), results)
	} else if err := report.WriteJSON(out, documentOf(name, checked, results)); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return c.verdict(checked, results)
}

// read returns the configuration with its name. The configuration is nil if it cannot be read, or is not needed.
func (c *Command) read() (string, *config.Config, config.Report) {
	env := config.OSEnv()
	env.Dir = "."
	env.InspectOnly = true
	switch {
	case c.File == "-":
		conf, checked := config.Read(c.Target.Stdin, "stdin", env)
		return c.File, conf, checked
	case !c.Cloud:
		return c.File, nil, config.Inspect(c.File)
	case c.File == "":
		conf, checked, name := locate.Machine{Env: env}.Credentials(c.Target.OSCloud)
		return name, conf, checked
	}
	content, err := smallfile.Read(c.File)
	if err != nil {
		return c.File, nil, config.Report{Problems: []config.Problem{{Severity: config.Error, File: c.File, Message: "cannot read the file: " + err.Error()}}}
	}
	env.Dir = filepath.Dir(c.File)
	conf, checked := config.Read(bytes.NewReader(content), c.File, env)
	return c.File, conf, checked
}

func (c *Command) verdict(checked config.Report, results []preflight.Result) error {
	errors := checked.Count(config.Error) + preflight.Count(results, preflight.Fails, preflight.Unknown)
	warnings := checked.Count(config.Warning) + preflight.Count(results, preflight.Warning)
	switch {
	case errors > 0:
		return &report.ExitError{Code: ExitErrors}
	case c.Strict && warnings > 0:
		return &report.ExitError{Code: ExitWarnings}
	}
	return nil
}

// document is the report for programs; its keys are stable.
type document struct {
	File     string             `json:"file"`
	Errors   int                `json:"errors"`
	Warnings int                `json:"warnings"`
	Notes    int                `json:"notes"`
	Problems []config.Problem   `json:"problems"`
	Settings []config.Setting   `json:"settings"`
	Cloud    []preflight.Result `json:"cloud,omitempty"`
}

func documentOf(file string, checked config.Report, cloud []preflight.Result) document {
	return document{
		File: file, Errors: checked.Count(config.Error), Warnings: checked.Count(config.Warning), Notes: checked.Count(config.Note),
		Problems: append([]config.Problem{}, checked.Problems...), Settings: append([]config.Setting{}, checked.Settings...), Cloud: cloud,
	}
}
