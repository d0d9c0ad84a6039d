package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"underlay/internal/smallfile"
	"underlay/pkg/config"
	"underlay/pkg/locate"
	"underlay/pkg/openstack"
)

// openCloud reads a cloud.conf and returns a client. It looks nowhere else and makes no API call. Warnings are left to
// `underlay config check`. cluster may be nil.
func openCloud(path string, cluster kubernetes.Interface) (*config.Config, *openstack.Client, error) {
	if path == "" {
		return nil, nil, errors.New("specify the cloud.conf that the cluster used: --cloud-config FILE")
	}
	cloud, err := locate.Given(locate.Flags{CloudConfig: path}, locate.ThisMachine(os.Stdin), cluster)
	if err != nil {
		return nil, nil, err
	}
	return cloud.Config, cloud.Client, nil
}

// kubeClient is a cluster, as a kubeconfig describes it.
type kubeClient struct {
	client kubernetes.Interface
	rest   *rest.Config
	// context is the name of the context; "" for the account of the Pod that runs this process.
	context string
	// namespace is that of -n, else that of the context, else "default".
	namespace string
}

// String names where the cluster was found.
func (k *kubeClient) String() string {
	if k.context == "" {
		return "this Pod"
	}
	return "context " + k.context
}

// errNoCluster replaces kubectl's attempt to reach localhost:8080.
var errNoCluster = errors.New("no kubeconfig names a cluster: set KUBECONFIG, or pass --kubeconfig FILE or --context NAME")

// openKube finds a cluster as kubectl does with these flags, each of which may be "". It makes no API call.
func openKube(kubeconfig, contextName, namespace string) (*kubeClient, error) {
	loader := (&genericclioptions.ConfigFlags{KubeConfig: &kubeconfig, Context: &contextName, Namespace: &namespace}).ToRawKubeConfigLoader()
	if err := smallfile.Check(loader.ConfigAccess().GetLoadingPrecedence()...); err != nil {
		return nil, fmt.Errorf("read kubeconfig: %w", err)
	}
	raw, err := loader.RawConfig()
	if err != nil {
		return nil, fmt.Errorf("read kubeconfig: %w", err)
	}
	k := &kubeClient{context: cmp.Or(contextName, raw.CurrentContext)}
	if k.rest, err = loader.ClientConfig(); err != nil {
		return nil, fmt.Errorf("read kubeconfig: %w", err)
	}
	chosen := raw.Contexts[k.context]
	named := chosen != nil && raw.Clusters[chosen.Cluster] != nil && raw.Clusters[chosen.Cluster].Server != ""
	if !named && k.rest.Host == clientcmd.ClusterDefaults.Server {
		return nil, errNoCluster
	}
	if k.namespace, _, err = loader.Namespace(); err != nil {
		return nil, fmt.Errorf("read kubeconfig: %w", err)
	}
	k.rest.QPS = -1
	k.rest.Dial = (&net.Dialer{Timeout: clusterDial}).DialContext
	if k.client, err = kubernetes.NewForConfig(k.rest); err != nil {
		return nil, fmt.Errorf("create the Kubernetes client: %w", err)
	}
	return k, nil
}

// clusterResponseTimeout is how long the API server may take to respond, clusterDial how long it may take to
// accept a connection.
const (
	clusterResponseTimeout = 15 * time.Second
	clusterDial            = 10 * time.Second
)

// clusterUID returns the ID of a cluster: the UID of its kube-system namespace.
func clusterUID(ctx context.Context, client kubernetes.Interface) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, clusterResponseTimeout)
	defer cancel()
	namespace, err := client.CoreV1().Namespaces().Get(ctx, metav1.NamespaceSystem, metav1.GetOptions{})
	if err != nil {
		return "", fmt.Errorf("read namespace %s: %w", metav1.NamespaceSystem, err)
	}
	return string(namespace.UID), nil
}

// parseCIDRs reads --cluster-cidr, repeated or with commas.
func parseCIDRs(texts []string) ([]netip.Prefix, error) {
	var all []netip.Prefix
	var problems []error
	for _, text := range texts {
		prefix, err := netip.ParsePrefix(text)
		if err != nil {
			problems = append(problems, fmt.Errorf("--cluster-cidr: %q is not a CIDR such as 10.244.0.0/16", text))
			continue
		}
		if prefix.Bits() == 0 {
			problems = append(problems, fmt.Errorf("--cluster-cidr: %s matches every address", text))
			continue
		}
		all = append(all, prefix.Masked())
	}
	return all, errors.Join(problems...)
}

// checkFormat returns an error for an unknown value of --output.
func checkFormat(output string) error {
	if output != "text" && output != "json" {
		return fmt.Errorf("unknown output format %q: use text or json", output)
	}
	return nil
}
