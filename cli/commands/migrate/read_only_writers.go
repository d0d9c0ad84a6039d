package migrate

import (
	"context"
	"fmt"
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"underlay/cli/explain"
)

// findReadOnlyWriters finds Pods and CronJobs that mount a ReadOnlyMany claim writable. cinder-csi-plugin lets them
// write, and Underlay's driver does not.
func (p *programMove) findReadOnlyWriters(ctx context.Context, client kubernetes.Interface, volumes []v1.PersistentVolume) error {
	claims := map[string][]string{} // by namespace
	for i := range volumes {
		if claim := volumes[i].Spec.ClaimRef; claim != nil && becomesReadOnly(&volumes[i]) {
			claims[claim.Namespace] = append(claims[claim.Namespace], claim.Name)
		}
	}
	for _, namespace := range slices.Sorted(maps.Keys(claims)) {
		check := func(kind, name string, pod *v1.PodSpec) {
			for _, claim := range writableClaims(name, pod) {
				if slices.Contains(claims[namespace], claim) {
					p.readOnlyWriters = append(p.readOnlyWriters, fmt.Sprintf("%s %s/%s could no longer write to PVC %s, which is ReadOnlyMany: "+
						"mount it with readOnly: true if it only reads, or use a ReadWriteOnce PVC.", kind, namespace, name, claim))
				}
			}
		}
		pods, err := client.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return fmt.Errorf("list the Pods of namespace %s: %w", namespace, err)
		}
		for i := range pods.Items {
			if pod := &pods.Items[i]; pod.Status.Phase != v1.PodSucceeded && pod.Status.Phase != v1.PodFailed {
				check("Pod", pod.Name, &pod.Spec)
			}
		}
		jobs, err := client.BatchV1().CronJobs(namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			p.unchecked = append(p.unchecked, fmt.Sprintf("it is not known whether a CronJob of namespace %s writes to a ReadOnlyMany PVC, which would stop: %v.", namespace, err))
			continue
		}
		for i := range jobs.Items {
			check("CronJob", jobs.Items[i].Name, &jobs.Items[i].Spec.JobTemplate.Spec.Template.Spec)
		}
	}
	return nil
}

// becomesReadOnly reports whether only its access mode makes a volume of the driver read-only. The kubelet passes on
// the first mode (pkg/volume/csi of Kubernetes).
func becomesReadOnly(pv *v1.PersistentVolume) bool {
	spec := &pv.Spec
	byItsSource := spec.CSI != nil && spec.CSI.ReadOnly || spec.Cinder != nil && spec.Cinder.ReadOnly
	already := byItsSource || slices.Contains(spec.MountOptions, "ro")
	return explain.VolumeID(pv) != "" && slices.Index(spec.AccessModes, v1.ReadOnlyMany) == 0 && !already
}

// writableClaims returns the claims that a container of the Pod may write to.
func writableClaims(podName string, pod *v1.PodSpec) []string {
	writable := map[string]bool{}
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, m := range c.VolumeMounts {
			writable[m.Name] = writable[m.Name] || !m.ReadOnly
		}
		for _, d := range c.VolumeDevices {
			writable[d.Name] = true
		}
	}
	var claims []string
	for _, volume := range pod.Volumes {
		switch claim := volume.PersistentVolumeClaim; {
		case !writable[volume.Name]:
		case claim != nil && !claim.ReadOnly:
			claims = append(claims, claim.ClaimName)
		case volume.Ephemeral != nil:
			claims = append(claims, podName+"-"+volume.Name)
		}
	}
	return claims
}
