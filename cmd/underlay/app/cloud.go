package app

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/component-base/version"

	"underlay/internal/smallfile"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/openstack"
)

// openCloud reads a cloud.conf and returns a client. It makes no API call. Warnings are left to
// `underlay config check`. cluster may be nil.
func openCloud(path string, cluster kubernetes.Interface) (*config.Config, *openstack.Client, error) {
	if path == "" {
		return nil, nil, errors.New("specify the cloud.conf that the cluster used: --cloud-config FILE")
	}
	cfg, report := config.Load(path)
	if err := report.Err(); err != nil {
		return nil, nil, fmt.Errorf("read the cloud configuration: %w\ncheck it with: underlay config check %s", err, text.Quote(path))
	}
	client, err := openstack.New(cfg.Global, cloudOptions(cfg, cluster))
	if err != nil {
		return nil, nil, fmt.Errorf("create the OpenStack client: %w", err)
	}
	return cfg, client, nil
}

// cloudOptions are those of every client of this tool. The nodes of cluster, which may be nil, tell the region if
// cloud.conf does not.
func cloudOptions(cfg *config.Config, cluster kubernetes.Interface) openstack.Options {
	options := openstack.Options{RequestTimeout: cfg.Metadata.RequestTimeout, UserAgent: "underlay/" + version.Get().GitVersion}
	if cluster != nil {
		options.Nodes = openstack.NodesOf(cluster)
	}
	return options
}

// loadKubeconfig reads a kubeconfig, or without a path what kubectl would use.
func loadKubeconfig(path string) (clientcmd.ClientConfig, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath, rules.WarnIfAllMissing = path, false
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, nil), smallfile.Check(rules.GetLoadingPrecedence()...)
}

// contextNamespace is the namespace of the kubeconfig's context, or "default".
func contextNamespace(kubeconfig string) string {
	loaded, err := loadKubeconfig(kubeconfig)
	if err != nil {
		return metav1.NamespaceDefault
	}
	namespace, _, err := loaded.Namespace()
	if err != nil || namespace == "" {
		return metav1.NamespaceDefault
	}
	return namespace
}

// openCluster returns a client for the cluster of a kubeconfig. It makes no API call.
func openCluster(kubeconfig string) (kubernetes.Interface, error) {
	loaded, err := loadKubeconfig(kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("read kubeconfig: %w", err)
	}
	cfg, err := loaded.ClientConfig()
	if err != nil {
		return nil, fmt.Errorf("read kubeconfig: %w", err)
	}
	cfg.QPS = -1
	cfg.Dial = (&net.Dialer{Timeout: clusterDial}).DialContext
	client, err := kubernetes.NewForConfig(cfg)
	if err != nil {
		return nil, fmt.Errorf("create the Kubernetes client: %w", err)
	}
	return client, nil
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
