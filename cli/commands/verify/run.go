package verify

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"underlay/cli/connect"
	"underlay/cli/explain"
	"underlay/cli/locate"
	"underlay/cli/report"
	"underlay/cli/verify"
	"underlay/internal/text"
)

// Command is one call of `underlay verify`.
type Command struct {
	Flags
	Target connect.Options
	JSON   bool
}

var exitCodes = map[verify.State]int{verify.Failed: 2, verify.Incomplete: 1}

// Run verifies the cluster, and prints the report. With JSON, the progress goes to standard error.
func (c *Command) Run(ctx context.Context, out io.Writer) error {
	options, err := c.options()
	if err != nil {
		return err
	}
	verifier, err := c.find(ctx, &options)
	if err != nil {
		return err
	}
	progressTo := out
	if c.JSON {
		progressTo = c.Target.Remarks()
	}
	display := newCheckDisplay(progressTo)
	giveUp, stop := secondInterrupt(ctx)
	defer stop()
	verifier.Progress = display.update
	verifier.GiveUp = giveUp
	began := time.Now()
	result, err := verifier.Run(ctx, options)
	display.close()
	if err != nil {
		return err
	}

	c.completeCommands(result)
	if c.JSON {
		err = report.WriteJSON(out, result)
	} else {
		showReport(out, result, time.Since(began))
	}
	if code := exitCodes[result.Result]; err == nil && code != 0 {
		return &report.ExitError{Code: code}
	}
	return err
}

// quotedCommand matches a command within a note.
var quotedCommand = regexp.MustCompile("`[^`]+`")

// completeCommands gives the commands of fixes and notes the user's flags.
func (c *Command) completeCommands(result *verify.Report) {
	for _, finding := range slices.Concat(result.Findings, result.Warnings) {
		for i, line := range finding.Fix {
			finding.Fix[i] = c.Target.Suggest(c.repeat(line))
		}
	}
	for i, note := range result.Notes {
		result.Notes[i] = quotedCommand.ReplaceAllStringFunc(note, func(quoted string) string {
			return "`" + string(c.Target.Suggest(text.Command(strings.Trim(quoted, "`")))) + "`"
		})
	}
}

// find finds the cluster and, if it can, the cloud. It gives the options their images and cluster CIDRs.
func (c *Command) find(ctx context.Context, o *verify.Options) (*verify.Verifier, error) {
	cluster, err := c.Target.Open(ctx)
	if err == nil {
		setup, route := cluster.Setup, cluster.Config.Route
		o.ClusterCIDRs = setup.ClusterCIDRs
		o.Images = c.images(verify.ImagesOf(setup.NodeDriver, setup.Manager, setup.Driver))
		o.Keystone = c.keystone(setup)
		return withDynamic(cluster.REST, &verify.Verifier{
			Kubernetes: cluster.Kubernetes, Cloud: cluster.Cloud, Explainer: explainer(ctx, cluster), RouterID: route.RouterID,
			RoutesOff: route.AddressPairsOnly, OnLink: route.UsesOnLink(),
		})
	}

	found, onlyCloud := errors.AsType[*locate.CloudError](err)
	if !onlyCloud || c.namesCloud() {
		return nil, err
	}
	why, _, _ := strings.Cut(err.Error(), "\n")
	remarks := c.Target.Remarks()
	report.NewPage(remarks).Print(remarks, "Without the cloud, so causes are less exact: could not %s. Name it with --cloud-config or --os-cloud.", why)
	kube, err := c.Target.Kube()
	if err != nil {
		return nil, err
	}
	o.ClusterCIDRs = c.Target.ClusterCIDRs
	if found.Manager != nil && len(o.ClusterCIDRs) == 0 {
		o.ClusterCIDRs = found.Manager.Settings.ClusterCIDRs()
	}
	o.Images = c.images(verify.ImagesOf(found.NodeDriver, found.Manager, found.Driver))
	o.Keystone = verify.KeystoneOf("", nil, nil)
	return withDynamic(kube.REST, &verify.Verifier{Kubernetes: kube.Client})
}

// withDynamic adds what needs custom resources: snapshots, and the settings of the network plugin.
// A cluster of connect.Options.Dial has no config.
func withDynamic(config *rest.Config, v *verify.Verifier) (*verify.Verifier, error) {
	if config == nil {
		return v, nil
	}
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("create the Kubernetes client: %w", err)
	}
	v.Dynamic = client
	v.DescribeTunnel = (&explain.Reader{Kubernetes: v.Kubernetes, Dynamic: client}).DescribeTunnel
	return v, nil
}

func (c *Command) namesCloud() bool { return c.Target.CloudConfig != "" || c.Target.OSCloud != "" }

// keystone returns that of the CSI driver, or else of the controller manager. The operator's own login may have an
// address that the driver does not need.
func (c *Command) keystone(setup *locate.Setup) *verify.Keystone {
	authURL := setup.Volumes.Config.Global.AuthURL
	keystone := verify.KeystoneOf(authURL, setup.Manager, setup.Driver)
	keystone.Needed = keystone.Needed && !c.namesCloud()
	return keystone
}

// settleTimeout is how long a silent cloud can delay the probes.
const settleTimeout = 10 * time.Second

// explainer returns the reader that the command explain would use.
func explainer(ctx context.Context, cluster *connect.Cluster) *explain.Reader {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	reader := cluster.Reader()
	cluster.SettleRoutes(ctx, reader)
	return reader
}

// images returns that of --image, else those that run. That of the driver's node service comes first: every node has it already.
func (c *Command) images(running []verify.Image) []verify.Image {
	if c.Image != "" {
		return verify.ImagesNamed(c.Image, running)
	}
	return running
}

// secondInterrupt returns a channel that is closed at an interrupt after the context has ended.
func secondInterrupt(ctx context.Context) (again <-chan struct{}, stop func()) {
	second, stop := context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		select {
		case <-ctx.Done():
			interrupted, release := signal.NotifyContext(second, os.Interrupt)
			defer release()
			<-interrupted.Done()
			stop()
		case <-second.Done():
		}
	}()
	return second.Done(), stop
}
