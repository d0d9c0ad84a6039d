package connect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"underlay/cli/snapshot"
	"underlay/internal/smallfile"
)

// Kube is a cluster, as a kubeconfig describes it.
type Kube struct {
	Client kubernetes.Interface
	REST   *rest.Config
	// Context is the name of the context; "" for the account of the Pod that runs this process.
	Context string
	// Namespace is that of -n, else that of the context, else "default".
	Namespace string
}

// String names where the cluster was found.
func (k *Kube) String() string {
	if k.Context == "" {
		return "this Pod"
	}
	return "context " + k.Context
}

// ErrNoCluster replaces kubectl's attempt to reach localhost:8080.
var ErrNoCluster = errors.New("no kubeconfig names a cluster: set KUBECONFIG, or pass --kubeconfig FILE or --context NAME")

// Kube finds the cluster as kubectl does. It makes no API call.
func (o Options) Kube() (*Kube, error) {
	if o.Dial != nil {
		client, err := o.Dial(o.Kubeconfig)
		return &Kube{Client: client, Context: o.Context, Namespace: cmp.Or(o.Namespace, metav1.NamespaceDefault)}, err
	}
	loader := (&genericclioptions.ConfigFlags{KubeConfig: &o.Kubeconfig, Context: &o.Context, Namespace: &o.Namespace}).ToRawKubeConfigLoader()
	if err := smallfile.Check(loader.ConfigAccess().GetLoadingPrecedence()...); err != nil {
		return nil, fmt.Errorf("read kubeconfig: %w", err)
	}
	raw, err := loader.RawConfig()
	if err != nil {
		return nil, fmt.Errorf("read kubeconfig: %w", err)
	}
	k := &Kube{Context: cmp.Or(o.Context, raw.CurrentContext)}
	if k.REST, err = loader.ClientConfig(); err != nil {
		return nil, fmt.Errorf("read kubeconfig: %w", err)
	}
	chosen := raw.Contexts[k.Context]
	named := chosen != nil && raw.Clusters[chosen.Cluster] != nil && raw.Clusters[chosen.Cluster].Server != ""
	if !named && k.REST.Host == clientcmd.ClusterDefaults.Server {
		return nil, ErrNoCluster
	}
	if k.Namespace, _, err = loader.Namespace(); err != nil {
		return nil, fmt.Errorf("read kubeconfig: %w", err)
	}
	k.REST.QPS = -1
	k.REST.Dial = (&net.Dialer{Timeout: clusterDial}).DialContext
	if k.Client, err = kubernetes.NewForConfig(k.REST); err != nil {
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

// ClusterUID returns the ID of a cluster: the UID of its kube-system namespace.
func ClusterUID(ctx context.Context, read *snapshot.Snapshot) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, clusterResponseTimeout)
	defer cancel()
	found := read.ClusterUID(ctx)
	if snapshot.TimedOut(found.Err) {
		return "", fmt.Errorf("wait for the API server: %w", found.Err)
	}
	return found.Value, found.Err
}
