package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation"

	"underlay/internal/text"
	"underlay/internal/tool/report"
	"underlay/pkg/locate"
	"underlay/pkg/verify"
)

// verifyOptions are the flags of `underlay verify`.
type verifyOptions struct {
	clusterOptions
	run         verify.Options
	image       string
	pullSecrets []string
}

// NewVerifyCommand returns `underlay verify`.
func NewVerifyCommand() *cobra.Command { return (&verifyOptions{}).command() }

func (o *verifyOptions) command() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Prove with packets that the cluster works, and name the cause where it does not",
		Long: `Starts small probes on every node, in a namespace of its own, and checks:

  pod to pod      TCP and UDP, within each node and to two others
  source address  the receiver sees the sender's own address
  full MTU        packets of the pods' MTU arrive unfragmented
  pod to node     the kubelet's port on the same three nodes
  egress          with --egress: a TCP connection from every node's pods
  load balancer   with --load-balancer: requests from this machine
  volume          with --volume: written on one node, read on another

For what fails it prints the cause and the fix. The probes run without
privileges, from the image of the CSI driver or the controller manager. The
cloud is only read, and only after a failure; credentials are optional.

Everything is removed at the end, also after Ctrl-C; a second Ctrl-C stops
waiting for that. What a killed run has left is removed by the next one.

With --output json, "result" is "ok", "failed" or "incomplete". Each of "checks"
has "name", "state" and "detail"; each of "findings" has "check", "reason",
"nodes", "evidence", "cause" and "fix", a list of shell lines.

Exit code: 0 all checks passed; 2 a check failed; 1 the run is incomplete: it
was interrupted, no probe started, or something could not be removed.`,
		Example: `  underlay verify
  underlay verify --egress example.org:443 --load-balancer --volume
  underlay verify -l topology.kubernetes.io/zone=az1 -o json`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.verify(withoutLogs(cmd.Context()), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&o.run.Egress, "egress", "", "Also connect from pods to this HOST:PORT outside the cluster, by TCP.")
	flags.BoolVar(&o.run.Balancer, "load-balancer", false, "Also create a Service of type LoadBalancer, and send requests to it from this machine.")
	flags.StringToStringVar(&o.run.BalancerAnnotations, "service-annotation", nil, "An annotation of that Service, as KEY=VALUE. Implies --load-balancer.")
	flags.BoolVar(&o.run.Volume, "volume", false, "Also write to a volume of 1 GiB on one node, and read it on another.")
	flags.StringVar(&o.run.StorageClass, "storage-class", "", "The class of that volume. Implies --volume. Default: the default class, else the first one of Cinder.")
	flags.StringVarP(&o.run.Selector, "selector", "l", "", "Check only the nodes with these labels.")
	flags.StringVar(&o.image, "image", "", "An image of Underlay's controller manager or CSI driver for the probes. Default: those that the cluster runs.")
	flags.StringSliceVar(&o.pullSecrets, "image-pull-secret", nil, "A pull secret to use beside those of the running images, as NAMESPACE/NAME.")
	flags.DurationVar(&o.run.PodTimeout, "pod-timeout", time.Minute, "How long a probe may take to start.")
	flags.DurationVar(&o.run.Timeout, "timeout", 5*time.Minute, "How long the load balancer and the volume may take to work, and again to be deleted.")
	o.flags(cmd)
	flags.Lookup("namespace").Hidden = true // refused: see checkFlags
	return cmd
}

func (o *verifyOptions) checkFlags() error {
	problems := []error{o.check()}
	if o.namespace != "" {
		problems = append(problems, errors.New("--namespace: verify creates a namespace of its own"))
	}
	if o.run.Egress != "" && !isHostPort(o.run.Egress) {
		problems = append(problems, fmt.Errorf("--egress: %q is not a HOST:PORT such as example.org:443 or [2001:db8::1]:80", text.Short(o.run.Egress)))
	}
	if _, err := labels.Parse(o.run.Selector); err != nil {
		problems = append(problems, fmt.Errorf("--selector: %w", err))
	}
	if o.run.PodTimeout < time.Second || o.run.Timeout < time.Second || max(o.run.PodTimeout, o.run.Timeout) > time.Hour {
		problems = append(problems, errors.New("--pod-timeout and --timeout must be between 1s and 1h"))
	}
	for _, secret := range o.pullSecrets {
		namespace, name, _ := strings.Cut(secret, "/")
		if namespace == "" || name == "" {
			problems = append(problems, fmt.Errorf("--image-pull-secret: %q is not a NAMESPACE/NAME", text.Short(secret)))
		}
		o.run.PullSecrets = append(o.run.PullSecrets, types.NamespacedName{Namespace: namespace, Name: name})
	}
	o.run.Balancer = o.run.Balancer || len(o.run.BalancerAnnotations) > 0
	o.run.Volume = o.run.Volume || o.run.StorageClass != ""
	return errors.Join(problems...)
}

func isHostPort(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if number, errPort := strconv.ParseUint(port, 10, 16); err != nil || errPort != nil || number == 0 {
		return false
	}
	_, err = netip.ParseAddr(host)
	return err == nil || len(validation.IsDNS1123Subdomain(strings.ToLower(strings.TrimSuffix(host, ".")))) == 0
}

func (o *verifyOptions) verify(ctx context.Context, out, stderr io.Writer) error {
	if err := o.checkFlags(); err != nil {
		return err
	}
	verifier, err := o.verifier(ctx, stderr)
	if err != nil {
		return err
	}
	progressTo := out
	if o.output == "json" {
		progressTo = stderr
	}
	display := newCheckDisplay(progressTo)
	giveUp, stop := secondInterrupt(ctx)
	defer stop()
	verifier.Progress, verifier.GiveUp = display.update, giveUp
	began := time.Now()
	result, err := verifier.Run(ctx, o.run)
	display.close()
	if err != nil {
		return err
	}
	for _, finding := range result.Findings {
		for i, command := range finding.Fix {
			finding.Fix[i] = o.target().Suggest(command)
		}
	}
	if o.output == "json" {
		err = report.WriteJSON(out, result)
	} else {
		showReport(out, result, time.Since(began))
	}
	if code := map[verify.State]int{verify.Failed: 2, verify.Incomplete: 1}[result.Result]; err == nil && code != 0 {
		return &ExitError{Code: code}
	}
	return err
}

// verifier finds the cluster, the images and, if it can, the cloud.
func (o *verifyOptions) verifier(ctx context.Context, stderr io.Writer) (*verify.Verifier, error) {
	v := &verify.Verifier{}
	s, err := o.open(ctx)
	var found *locate.CloudError
	switch {
	case err == nil:
		found = &locate.CloudError{Manager: s.Setup.Manager, Driver: s.Setup.Driver, NodeDriver: s.Setup.NodeDriver}
		v.Kubernetes, v.Cloud, v.Explainer = s.Kubernetes, s.Cloud, newReader(s)
		o.run.ClusterCIDRs = s.Setup.ClusterCIDRs
		v.RoutesOff = s.Config.Route.AddressPairsOnly
		v.OnLink = s.Config.Route.UsesOnLink()
	case errors.As(err, &found) && o.cloudConfig == "" && o.osCloud == "":
		why, _, _ := strings.Cut(err.Error(), "\n")
		p := report.NewPage(stderr)
		p.Print(stderr, "Without the cloud, so causes are less exact: could not %s. Name it with --cloud-config or --os-cloud.", why)
		k, err := o.target().Kube()
		if err != nil {
			return nil, err
		}
		v.Kubernetes, o.run.ClusterCIDRs = k.Client, o.ranges
		if found.Manager != nil && len(o.ranges) == 0 {
			o.run.ClusterCIDRs = found.Manager.Settings.ClusterCIDRs()
		}
	default:
		return nil, err
	}
	// Every node has the image of the driver's node service already.
	o.run.Images = verify.ImagesOf(found.NodeDriver, found.Manager, found.Driver)
	if o.image != "" {
		o.run.Images = verify.ImagesNamed(o.image, o.run.Images)
	}
	return v, nil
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
