// Package connect turns the flags of the operator's tool into clients for a cluster and its cloud. It also completes the
// commands that the tool suggests, so that they reach the same cluster and cloud.
package connect

import (
	"io"
	"net/http"
	"net/netip"
	"os"

	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"underlay/cli/locate"
)

// Options say where the cluster and its cloud are. They hold only what the user has given: the zero value finds both as
// kubectl and the controller manager do.
type Options struct {
	Kubeconfig, Context, Namespace string
	// CloudConfig is a cloud.conf, or "-" for Stdin. OSCloud is a cloud of clouds.yaml. Manager is the controller
	// manager to read, as NAMESPACE/NAME.
	CloudConfig, OSCloud, Manager string
	// ClusterName, ClusterCIDRs and ConfigureRoutes replace the flags that the controller manager runs with.
	ClusterName     string
	ClusterCIDRs    []netip.Prefix
	ConfigureRoutes *bool
	// FlagsOnly: nothing is taken from the controller manager or the environment in place of a flag.
	FlagsOnly bool

	// Program is how the user calls the tool, if not "underlay".
	Program string
	// Stdin and Stderr may be nil.
	Stdin  io.Reader
	Stderr io.Writer
	// Dial returns the client for a kubeconfig. If it is nil, the kubeconfig is read.
	Dial func(kubeconfig string) (kubernetes.Interface, error)
	// Dynamic is the client for custom resources that goes with Dial. It may be nil.
	Dynamic dynamic.Interface
	// Transport is that of Machine. May be nil.
	Transport http.RoundTripper
	// MaxInFlight is that of Machine. A command that runs many steps at a time sets it.
	MaxInFlight int
}

// Machine returns the files, the variables and the standard input of this process.
func (o Options) Machine() locate.Machine {
	machine := locate.ThisMachine(o.Stdin)
	if o.Stdin == nil {
		machine.Stdin = os.Stdin
	}
	machine.Transport, machine.MaxInFlight = o.Transport, o.MaxInFlight
	return machine
}

// Remarks returns the writer for what is no part of a command's result.
func (o Options) Remarks() io.Writer {
	if o.Stderr == nil {
		return io.Discard
	}
	return o.Stderr
}
