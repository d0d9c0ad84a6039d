package cni

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/lists"
	"underlay/internal/step"
)

// Reader reads the settings of a network plugin.
type Reader struct {
	Kubernetes kubernetes.Interface
	// Dynamic reads custom resources. If it is nil, they cannot be read.
	Dynamic dynamic.Interface
}

// agent is the DaemonSet of a plugin, with the container that runs the plugin.
type agent struct {
	*appsv1.DaemonSet
	container *v1.Container
}

// Read returns the cluster's network plugin. It finds the plugin by its DaemonSet, because the custom resources and
// ConfigMaps of a former plugin often remain. It returns an error if the settings cannot be read or are not supported.
func (r Reader) Read(ctx context.Context, nodes []v1.Node) (*Plugin, error) {
	list, err := r.Kubernetes.AppsV1().DaemonSets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list DaemonSets: %w", err)
	}
	running := lists.Filter(lists.Pointers(list.Items), func(set *appsv1.DaemonSet) bool {
		return set.Status.DesiredNumberScheduled > 0 || set.Status.ObservedGeneration == 0
	})
	agents := map[string]agent{}
	for _, set := range running {
		if name, container := pluginOf(set); name != "" {
			agents[name] = agent{set, container}
		}
	}
	if a, found := agents[Calico]; found && (len(agents) > 1 || embedsFlannel(nodes)) {
		backend, err := r.variable(ctx, a, backendVariable)
		if err != nil {
			return nil, err
		}
		if backend == "none" { // as in Canal, Calico only enforces policies
			delete(agents, Calico)
			running = slices.DeleteFunc(running, func(set *appsv1.DaemonSet) bool { return set == a.DaemonSet })
		}
	}
	switch names := slices.Sorted(maps.Keys(agents)); {
	case len(names) > 1:
		return nil, errors.New("the cluster runs " + strings.Join(names, " and "))
	case slices.Contains(names, Calico):
		return r.readCalico(ctx, agents[Calico])
	case slices.Contains(names, Cilium):
		return r.readCilium(ctx, agents[Cilium])
	case slices.Contains(names, Flannel):
		return r.readFlannel(ctx, agents[Flannel], nodes)
	}
	if other := lists.Find(running, installsCNIConfig); other != nil {
		return nil, fmt.Errorf("the settings of the network plugin %s/%s are not known", other.Namespace, other.Name)
	}
	if embedsFlannel(nodes) {
		return embeddedFlannel(nodes)
	}
	return &Plugin{Pools: []Pool{{Mode: ViaRouter}}}, nil
}

// pluginOf returns the plugin that a DaemonSet runs, or "". Canal counts as flannel, because its Calico only enforces
// policies.
func pluginOf(set *appsv1.DaemonSet) (name string, container *v1.Container) {
	containers := lists.Pointers(set.Spec.Template.Spec.Containers)
	for _, known := range []struct{ name, container string }{{Flannel, "kube-flannel"}, {Flannel, "flannel"}, {Cilium, "cilium-agent"}, {Calico, "calico-node"}} {
		if found := lists.Find(containers, func(c *v1.Container) bool { return c.Name == known.container }); found != nil {
			return known.name, found
		}
	}
	return "", nil
}

func installsCNIConfig(set *appsv1.DaemonSet) bool {
	return slices.ContainsFunc(set.Spec.Template.Spec.Volumes, func(v v1.Volume) bool {
		return v.HostPath != nil && strings.HasSuffix(strings.TrimSuffix(v.HostPath.Path, "/"), "cni/net.d")
	}) && !isCompanion(set)
}

// isCompanion reports whether a DaemonSet adds to the CNI configuration without connecting the nodes.
func isCompanion(set *appsv1.DaemonSet) bool {
	return slices.ContainsFunc([]string{"multus", "whereabouts", "istio-cni", "linkerd-cni"}, func(name string) bool { return strings.Contains(set.Name, name) })
}

// listCustom lists a cluster-scoped custom resource in the first of the API versions that the cluster serves. It returns
// nothing if the cluster serves none of them.
func listCustom[T any](ctx context.Context, client dynamic.Interface, resource string, versions ...schema.GroupVersion) ([]T, schema.GroupVersion, error) {
	if client == nil {
		return nil, schema.GroupVersion{}, fmt.Errorf("list %s: there is no client for custom resources", resource)
	}
	for _, version := range versions {
		list, err := client.Resource(version.WithResource(resource)).List(ctx, metav1.ListOptions{})
		if apierrors.IsNotFound(err) || err == nil && len(list.Items) == 0 {
			continue
		}
		if err != nil {
			return nil, version, fmt.Errorf("list %s: %w", resource, err)
		}
		all := make([]T, len(list.Items))
		for i := range list.Items {
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(list.Items[i].Object, &all[i]); err != nil {
				return nil, version, fmt.Errorf("read %s/%s: %w", resource, list.Items[i].GetName(), err)
			}
		}
		return all, version, nil
	}
	return nil, schema.GroupVersion{}, nil
}

// configMap reads a ConfigMap with a list, because the CLI needs only that verb.
func (r Reader) configMap(ctx context.Context, namespace, name string) (*v1.ConfigMap, error) {
	list, err := r.Kubernetes.CoreV1().ConfigMaps(namespace).List(ctx, metav1.ListOptions{FieldSelector: "metadata.name=" + name})
	if err != nil {
		return nil, fmt.Errorf("read ConfigMap %s/%s: %w", namespace, name, err)
	}
	if found := lists.Find(lists.Pointers(list.Items), func(c *v1.ConfigMap) bool { return c.Name == name }); found != nil {
		return found, nil
	}
	return nil, fmt.Errorf("there is no ConfigMap %s/%s", namespace, name)
}

// notApplied returns why the agents may not have the value of a key of their ConfigMap, or "". They read it only when
// they start.
func (r Reader) notApplied(ctx context.Context, a agent, settings *v1.ConfigMap, key string) string {
	var changed time.Time
	for _, entry := range settings.ManagedFields {
		ownsKey := entry.FieldsV1 != nil && bytes.Contains(entry.FieldsV1.GetRawBytes(), []byte(`"f:`+key+`"`))
		if ownsKey && entry.Time != nil && entry.Time.After(changed) {
			changed = entry.Time.Time
		}
	}
	pods, err := r.Kubernetes.CoreV1().Pods(a.Namespace).List(ctx, metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(a.Spec.Selector)})
	if err != nil {
		return fmt.Sprintf("the pods of DaemonSet %s/%s cannot be listed", a.Namespace, a.Name)
	}
	older := lists.Filter(lists.Pointers(pods.Items), func(pod *v1.Pod) bool {
		return slices.ContainsFunc(pod.Status.ContainerStatuses, func(s v1.ContainerStatus) bool {
			return s.Name == a.container.Name && s.State.Running != nil && s.State.Running.StartedAt.Time.Before(changed)
		})
	})
	if len(older) == 0 {
		return ""
	}
	return fmt.Sprintf("%s of DaemonSet %s/%s started before the last change of ConfigMap %s", step.Count(len(older), "pod"), a.Namespace, a.Name, settings.Name)
}
