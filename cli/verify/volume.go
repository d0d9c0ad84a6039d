package verify

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/lists"
	"underlay/pkg/probe"
	"underlay/pkg/volumes/block"
)

const (
	claimName = "data"
	mountPath = "/data"
	filePath  = mountPath + "/verify"
	// maxCandidateNodes is the largest number of nodes in the node affinity of a pod that uses the volume.
	maxCandidateNodes = 50
	// provisionerAnnotation is set on a claim once the provisioner is asked for its volume.
	provisionerAnnotation = "volume.kubernetes.io/storage-provisioner"
)

// chooseClass returns the StorageClass that the options name. Without a name, it returns the default class if that
// belongs to the Cinder driver, and otherwise the driver's first class by name.
func (r *run) chooseClass(ctx context.Context) (*storagev1.StorageClass, error) {
	list, err := r.Kubernetes.StorageV1().StorageClasses().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list StorageClasses: %w", err)
	}
	var classes []*storagev1.StorageClass
	for i := range list.Items {
		c := &list.Items[i]
		cinder := c.Provisioner == block.DriverName || c.Provisioner == "kubernetes.io/cinder"
		switch {
		case c.Name == r.StorageClass && !cinder:
			return nil, fmt.Errorf("StorageClass %s is not of the Cinder driver, but of %s", c.Name, c.Provisioner)
		case cinder && (r.StorageClass == "" || c.Name == r.StorageClass):
			classes = append(classes, c)
		}
	}
	if len(classes) == 0 {
		return nil, fmt.Errorf("found no StorageClass %s", cmp.Or(r.StorageClass, "of "+block.DriverName))
	}
	classes = filterOrAll(classes, func(c *storagev1.StorageClass) bool {
		return c.Annotations["storageclass.kubernetes.io/is-default-class"] == "true"
	})
	return slices.MinFunc(classes, func(a, b *storagev1.StorageClass) int { return strings.Compare(a.Name, b.Name) }), nil
}

// checkVolume writes a file on one node and reads it on another.
func (r *run) checkVolume(ctx context.Context) {
	r.setState(CheckVolume, Running, "creating one of class %s", r.class.Name)
	var writer, reader string
	deadline := time.Now().Add(r.Timeout)
	object, err := objectClaim, r.createClassAndClaim(ctx)
	if err == nil {
		object = objectProbes
		writer, reader, err = r.writeAndReadVolume(ctx, deadline)
	}
	switch {
	case ctx.Err() != nil:
	case writer == "":
		r.observed.volume.recordFailure(err, object)
		r.setState(CheckVolume, Failed, "not written")
	case err != nil:
		r.observed.volume.recordFailure(err, object)
		r.setState(CheckVolume, Failed, "written on %s, and not read back", writer)
	case writer == reader:
		r.setState(CheckVolume, Passed, "written and read on %s, the only node in its zone", writer)
	default:
		r.setState(CheckVolume, Passed, "written on %s, read on %s", writer, reader)
	}
}

// writeAndReadVolume writes a file to the volume on one node, and reads it on another node of the same zone if there is
// one. It returns the names of the nodes on which these steps succeeded.
func (r *run) writeAndReadVolume(ctx context.Context, deadline time.Time) (writer, reader string, err error) {
	nodes := r.nodesWithDriver(ctx)
	inZone := map[string]int{}
	for _, n := range nodes {
		inZone[zoneOf(n)]++
	}
	writing, err := r.runVolumeProbe(ctx, roleWriter, probe.Task{Write: filePath}, deadline, filterOrAll(nodes, func(n *node) bool { return inZone[zoneOf(n)] > 1 }))
	if err != nil {
		return "", "", fmt.Errorf("no file was written: %w", err)
	}
	first := writing.node
	r.setState(CheckVolume, Running, "written on %s, moving it", first.Name)
	others := lists.Filter(nodes, func(n *node) bool { return n != first && zoneOf(n) == zoneOf(first) })
	if len(others) == 0 {
		others = []*node{first}
	}
	reading, err := r.runVolumeProbe(ctx, roleReader, probe.Task{Read: filePath}, deadline, others)
	if err != nil {
		return first.Name, "", fmt.Errorf("the file of %s was not read back: %w", first.Name, err)
	}
	r.observed.volumeNode = reading.node
	return first.Name, reading.node.Name, nil
}

// filterOrAll returns the items for which has is true, or all items if there is no such item.
func filterOrAll[T any](all []T, has func(T) bool) []T {
	if some := lists.Filter(all, has); len(some) > 0 {
		return some
	}
	return all
}

func zoneOf(n *node) string {
	return cmp.Or(n.Labels["topology."+block.DriverName+"/zone"], n.Labels[v1.LabelTopologyZone])
}

// nodesWithDriver returns the nodes that have a server pod and the CSI driver. If no node is known to have the driver, it
// returns all nodes with a server pod.
func (r *run) nodesWithDriver(ctx context.Context) []*node {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	registered := map[string]bool{}
	if list, err := r.Kubernetes.StorageV1().CSINodes().List(ctx, metav1.ListOptions{}); err == nil {
		for i := range list.Items {
			registered[list.Items[i].Name] = slices.ContainsFunc(list.Items[i].Spec.Drivers, func(d storagev1.CSINodeDriver) bool { return d.Name == block.DriverName })
		}
	}
	return filterOrAll(r.observed.nodesWithServer(), func(n *node) bool { return registered[n.Name] })
}

// createClassAndClaim copies the StorageClass, and creates a PVC that uses the copy. The copy is needed because the
// original class might retain the volume, or bind the claim to an existing PersistentVolume with somebody's data, which
// the cleanup would then release.
func (r *run) createClassAndClaim(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	class := r.class.DeepCopy()
	class.ObjectMeta = r.classMeta()
	class.ReclaimPolicy = new(v1.PersistentVolumeReclaimDelete)
	if _, err := r.Kubernetes.StorageV1().StorageClasses().Create(ctx, class, metav1.CreateOptions{}); err != nil {
		return fmt.Errorf("copy StorageClass %s: %w", r.class.Name, err)
	}
	return r.createClaimFromSource(ctx, r.scope.claimName(), nil)
}

// createClaimFromSource creates a PVC that uses the run's copy of the StorageClass. source is the snapshot to restore,
// or nil for an empty volume.
func (r *run) createClaimFromSource(ctx context.Context, name string, source *v1.TypedLocalObjectReference) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, err := createWithRetry(ctx, r.Kubernetes.CoreV1().PersistentVolumeClaims(r.scope.namespace).Create, &v1.PersistentVolumeClaim{
		ObjectMeta: r.objectMeta(name),
		Spec: v1.PersistentVolumeClaimSpec{
			StorageClassName: &r.scope.id,
			DataSource:       source,
			AccessModes:      []v1.PersistentVolumeAccessMode{v1.ReadWriteOnce},
			Resources:        v1.VolumeResourceRequirements{Requests: v1.ResourceList{v1.ResourceStorage: resource.MustParse("1Gi")}},
		},
	})
	if err != nil {
		return fmt.Errorf("create the PVC: %w", err)
	}
	return nil
}

// newVolumePod returns a probe pod that mounts the claim. The pod may run on any of the given nodes that uses the same
// image as nodes[0]. The scheduler chooses among them, because it knows in which zones the class can have volumes.
func (r *run) newVolumePod(podRole role, claim string, task probe.Task, nodes []*node) *v1.Pod {
	nodes = lists.Filter(nodes, func(n *node) bool { return n.imageIndex == nodes[0].imageIndex })
	nodes = nodes[:min(len(nodes), maxCandidateNodes)]
	var terms []v1.NodeSelectorTerm
	for _, n := range nodes {
		terms = append(terms, v1.NodeSelectorTerm{MatchFields: []v1.NodeSelectorRequirement{
			{Key: metav1.ObjectNameField, Operator: v1.NodeSelectorOpIn, Values: []string{n.Name}},
		}})
	}
	pod := r.newPod(podRole, "", nodes[0], task)
	spec := &pod.Spec
	spec.NodeName = ""
	spec.Affinity = &v1.Affinity{NodeAffinity: &v1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &v1.NodeSelector{NodeSelectorTerms: terms}}}
	spec.Volumes = []v1.Volume{{Name: claimName, VolumeSource: v1.VolumeSource{PersistentVolumeClaim: &v1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}}}
	spec.Containers[0].VolumeMounts = []v1.VolumeMount{{Name: claimName, MountPath: mountPath}}
	return pod
}

// runVolumeProbe runs a probe with the run's volume on one of the nodes. The job that it returns has the node and the result.
func (r *run) runVolumeProbe(ctx context.Context, podRole role, task probe.Task, deadline time.Time, nodes []*node) (*job, error) {
	j := &job{pod: r.newVolumePod(podRole, r.scope.claimName(), task, nodes)}
	r.runJobs(ctx, podRole, []*job{j}, time.Until(deadline).Round(time.Second), func(int) {
		if podRole != roleWriter || j.pod.Spec.NodeName != "" {
			return
		}
		if warning := r.latestWarnings(ctx)[r.scope.claimName()]; warning != "" {
			r.setState(CheckVolume, Running, "creating it: %s", warning)
		}
	})
	if refusalOf(j.err) != nil {
		return nil, j.err
	}
	if j.err != nil {
		if warning := r.latestWarnings(ctx)[r.scope.claimName()]; warning != "" && j.pod.Spec.NodeName == "" {
			return nil, errors.New(warning)
		}
		return nil, j.err
	}
	at := slices.IndexFunc(nodes, func(n *node) bool { return n.Name == j.pod.Spec.NodeName })
	if at < 0 {
		return nil, fmt.Errorf("the pod ran on %s, against its affinity", j.pod.Spec.NodeName)
	}
	if j.result.FileError != "" {
		r.observed.volume.provisioned = true
		return nil, fmt.Errorf("on %s: %s", nodes[at].Name, j.result.FileError)
	}
	j.node = nodes[at]
	return j, nil
}
