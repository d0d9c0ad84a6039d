package app

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/fatih/color"
	"github.com/spf13/cobra"

	"underlay/internal/smallfile"
	"underlay/internal/step"
	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
	"underlay/pkg/config"
	"underlay/pkg/locate"
	"underlay/pkg/openstack"
	"underlay/pkg/preflight"
)

// cloudCheck has the flags of `underlay config check --cloud`.
type cloudCheck struct {
	on          bool
	osCloud     string
	clusterCIDR []string
	options     preflight.Options
}

func (c *cloudCheck) flags(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&c.on, "cloud", false, "also read the cloud with these credentials, and say what will work")
	flags.StringVar(&c.osCloud, "os-cloud", "", "with --cloud and without FILE: the cloud in clouds.yaml; default OS_CLOUD, or an openrc")
	flags.StringSliceVar(&c.clusterCIDR, "cluster-cidr", nil, "with --cloud: the CIDR of the pods")
	flags.StringVar(&c.options.Subnet, "subnet", "", "with --cloud: name or ID of the nodes' subnet, if the project has several")
	flags.StringVar(&c.options.Group, "security-group", "", "with --cloud: name or ID of the nodes' security group")
	flags.DurationVar(&c.options.Timeout, "timeout", 30*time.Second, "with --cloud: how long to wait for each answer")
}

// checkArgs validates the arguments and the flags.
func (c *cloudCheck) checkArgs(cmd *cobra.Command, args []string) (err error) {
	for _, name := range []string{"os-cloud", "cluster-cidr", "subnet", "security-group", "timeout"} {
		if !c.on && cmd.Flags().Changed(name) {
			return fmt.Errorf("--%s needs --cloud", name)
		}
	}
	switch {
	case len(args) > 1, len(args) == 0 && !c.on:
		return errors.New("expected exactly one FILE: underlay config check FILE")
	case len(args) == 1 && c.osCloud != "":
		return errors.New("FILE and --os-cloud are mutually exclusive")
	case len(args) == 0 && c.osCloud+os.Getenv("OS_CLOUD")+os.Getenv("OS_AUTH_URL") == "":
		return errors.New("name the credentials to check: a cloud.conf as FILE, --os-cloud NAME, OS_CLOUD or an openrc")
	case c.options.Timeout <= 0:
		return errors.New("--timeout: must be more than 0")
	}
	c.options.ClusterCIDRs, err = parseCIDRs(c.clusterCIDR)
	return err
}

// read returns the configuration of the argument, or without one that of the environment, and its name.
func (c *cloudCheck) read(stdin io.Reader, args []string) (string, *config.Config, config.Report) {
	env := config.OSEnv()
	env.Dir, env.InspectOnly = ".", true
	if len(args) == 0 {
		cfg, checked, name := locate.Machine{Env: env}.Credentials(c.osCloud)
		return name, cfg, checked
	}
	file := args[0]
	if file == "-" {
		cfg, checked := config.Read(stdin, "stdin", env)
		return file, cfg, checked
	}
	content, err := smallfile.Read(file)
	if err != nil {
		return file, nil, config.Report{Problems: []config.Problem{{Severity: config.Error, File: file, Message: "cannot read the file: " + err.Error()}}}
	}
	env.Dir = filepath.Dir(file)
	cfg, checked := config.Read(bytes.NewReader(content), file, env)
	return file, cfg, checked
}

// run checks the file and, if it can be used, the cloud.
func (c *cloudCheck) run(cmd *cobra.Command, args []string, output string, strict bool) error {
	out := cmd.OutOrStdout()
	name, cfg, checked := c.read(cmd.InOrStdin(), args)
	if output == "text" {
		brief := checked
		brief.Settings = nil
		if err := writeReport(out, name, brief); err != nil {
			return fmt.Errorf("write report: %w", err)
		}
	}
	var results []preflight.Result
	if checked.Err() == nil {
		if output == "text" {
			report.Line(out, "\nReading the cloud at %s", cfg.Global.AuthURL)
		}
		results = c.check(withoutLogs(cmd.Context()), cfg)
	}
	if output == "text" {
		showResults(out, report.NewPage(out), results)
	} else if err := report.WriteJSON(out, reportDocument(name, checked, results)); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	switch {
	case preflight.Count(results, preflight.Fails, preflight.Unknown) > 0:
		return &ExitError{Code: exitErrors}
	case strict && preflight.Count(results, preflight.Warning) > 0:
		return &ExitError{Code: exitWarnings}
	}
	return verdict(checked, strict)
}

func (c *cloudCheck) check(ctx context.Context, cfg *config.Config) []preflight.Result {
	client, err := openstack.New(cfg.Global, locate.ClientOptions(cfg, nil))
	if err != nil {
		return []preflight.Result{{Check: "login", State: preflight.Fails, Detail: err.Error()}}
	}
	c.options.Config = cfg
	return preflight.Check(ctx, client, connect.Storage(cfg, client), c.options)
}

var resultInk = map[preflight.State]color.Attribute{
	preflight.OK: color.FgGreen, preflight.Warning: color.FgYellow, preflight.Fails: color.FgRed, preflight.Unknown: color.FgYellow, preflight.Skipped: color.Faint,
}

func showResults(out io.Writer, p *report.Page, all []preflight.Result) {
	if len(all) == 0 {
		return
	}
	if p.Width == 0 {
		p.Width = report.NarrowWidth
	}
	report.Line(out, "")
	for _, r := range all {
		state := fmt.Sprintf("%-8s", r.State)
		wrapped := p.Wrap(state+fmt.Sprintf("%-18s", r.Check), r.Detail)
		report.Line(out, "%s%s", p.Paint(state, resultInk[r.State]), report.Styled(wrapped[len(state):]))
		for _, fix := range r.Fix {
			for _, part := range report.FoldCommand(string(fix), p.Width-len("    ")) {
				report.Line(out, "    %s", part)
			}
		}
	}
	fails, unknown := preflight.Count(all, preflight.Fails), preflight.Count(all, preflight.Unknown)
	report.Line(out, "")
	p.Print(out, "%d ok, %s, %d failed, %d unknown, %d skipped. Nothing was changed.",
		preflight.Count(all, preflight.OK), step.Count(preflight.Count(all, preflight.Warning), "warning"), fails, unknown, preflight.Count(all, preflight.Skipped))
}
