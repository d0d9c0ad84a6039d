package app

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/klog/v2"

	"underlay/internal/version"
	"underlay/pkg/config"
	"underlay/pkg/openstack/session"
	"underlay/pkg/openstack/storage"
	"underlay/pkg/volumes/cluster"
	"underlay/pkg/volumes/controller"
)

// newController creates the controller service. It makes no API call: the cloud may be down while
// this process starts. api is nil without an API server.
func newController(ctx context.Context, f *flags, cfg *config.Config, api *cluster.Client) (*controller.Service, error) {
	clouds := globals(cfg)
	first, err := defaultCloud(f.cloudName, clouds)
	if err != nil {
		return nil, err
	}
	o := controller.Options{Topology: f.topology, IgnoreVolumeZone: cfg.BlockStorage.IgnoreVolumeAZ}
	clients := map[string]controller.Cloud{}
	for name, g := range clouds {
		if len(f.cloudName) > 0 && !slices.Contains(f.cloudName, name) {
			continue
		}
		connection, err := session.New(*g, session.Options{
			RequestTimeout: cfg.Metadata.RequestTimeout,
			UserAgent:      strings.Join(append([]string{"underlay-csi/" + version.Get()}, f.userAgent...), " "),
			Reload:         func() (config.Global, error) { return reload(f.cloudConfig, name) },
			Nodes:          nodesOf(api),
		})
		if err != nil {
			return nil, fmt.Errorf("create the client for cloud %q: %w", name, err)
		}
		client := storage.New(connection, storage.Options{IgnoreMicroversion: cfg.BlockStorage.IgnoreVolumeMicroversion})
		go client.Run(ctx)
		clients[name] = client
	}
	if len(clients) == 1 { // with several clouds it would not apply to all
		o.AdditionalTopology = f.additionalTopology
	}
	if api == nil {
		return controller.New(clients, first, f.cluster, controller.LogOnly{}, o)
	}
	o.PersistentVolumes, o.Identity, o.Nodes, o.StorageClasses, o.Pods = api, api, api, api, api
	o.Claims, o.IgnoreAffinity = api, !f.claimAnnotations
	return controller.New(clients, first, f.cluster, cluster.NewRecorder(api), o)
}

// nodesOf returns session.Options.Nodes, which is nil without an API server.
func nodesOf(api *cluster.Client) func(context.Context) ([]session.Node, error) {
	if api == nil {
		return nil
	}
	return func(ctx context.Context) ([]session.Node, error) {
		ids, err := api.ServerIDs(ctx)
		nodes := make([]session.Node, len(ids))
		for i, id := range ids {
			nodes[i].ServerIDs = []string{id}
		}
		return nodes, err
	}
}

// defaultCloud returns the cloud for requests whose secret selects none: the first of --cloud-name,
// else [Global], else the only one.
func defaultCloud(names []string, clouds map[string]*config.Global) (string, error) {
	known := slices.Sorted(maps.Keys(clouds))
	for _, name := range names {
		if clouds[name] == nil {
			return "", fmt.Errorf("--cloud-name=%s: cloud.conf has only %q", name, known)
		}
	}
	switch {
	case len(names) > 0:
		return names[0], nil
	case clouds[""] != nil:
		return "", nil
	case len(known) == 1:
		return known[0], nil
	default:
		return "", fmt.Errorf("cloud.conf has the clouds %q and no [Global]: list each cloud to use with --cloud-name, the default first", known)
	}
}

// connectCluster returns the client of the API server, or nil if there is none. Only
// --pvc-annotations needs it: otherwise a broken kubeconfig prevents events and nothing else.
func connectCluster(ctx context.Context, f *flags) (*cluster.Client, error) {
	in, err := clusterOptions(f)
	if errors.Is(err, cluster.ErrOutside) && !f.claimAnnotations {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("--pvc-annotations: %w; or set --kubeconfig", err)
	}
	client := cluster.New(in)
	if err := client.Check(); err != nil {
		if f.claimAnnotations {
			return nil, fmt.Errorf("--pvc-annotations: %w", err)
		}
		klog.FromContext(ctx).Info("No events are recorded on PVCs: the API server cannot be reached", "err", err)
	}
	return client, nil
}

// clusterOptions returns how to reach the API server: by KUBECONFIG, by --kubeconfig, or as a Pod.
func clusterOptions(f *flags) (cluster.Options, error) {
	o := cluster.Options{}
	for _, file := range filepath.SplitList(os.Getenv("KUBECONFIG")) {
		if file != "" {
			o.Kubeconfig = append(o.Kubeconfig, file)
		}
	}
	if len(o.Kubeconfig) == 0 && f.kubeconfig != "" {
		o.Kubeconfig = []string{f.kubeconfig}
	}
	if len(o.Kubeconfig) == 0 {
		var err error
		if o, err = cluster.InPod(); err != nil && f.master == "" {
			return o, err
		}
	}
	if f.master != "" {
		o.URL = f.master
	}
	o.QPS, o.Burst = float64(f.qps), f.burst
	return o, nil
}
