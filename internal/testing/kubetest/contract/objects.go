package contract

import (
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"

	"underlay/internal/testing/kubetest"
)

func create(c *Cluster) {
	s := newService("web")
	s.Annotations, s.DeletionTimestamp = map[string]string{}, new(metav1.Now())
	s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: "192.0.2.1"}}
	first, err := c.services.Create(c.Context(), s, metav1.CreateOptions{})
	c.answers("create", err, ok)
	if first.UID == "" || first.ResourceVersion == "" || first.CreationTimestamp.IsZero() || first.CreationTimestamp.Nanosecond() != 0 {
		c.Errorf("got %+v, want a UID, a version and a time in whole seconds", first.ObjectMeta)
	}
	same(c, "namespace", first.Namespace, c.namespace)
	same(c, "annotations", first.Annotations, nil)
	same(c, "deletion", first.DeletionTimestamp, nil)
	same(c, "status", first.Status, v1.ServiceStatus{})
	_, err = c.services.Create(c.Context(), s, metav1.CreateOptions{})
	c.answers("create twice", err, conflict)

	c.delete(metav1.DeleteOptions{}, ok)
	s.ResourceVersion = first.ResourceVersion
	_, err = c.services.Create(c.Context(), s, metav1.CreateOptions{})
	c.answers("create with a version", err, internal)
	s.ResourceVersion, s.Namespace = "", "other"
	_, err = c.services.Create(c.Context(), s, metav1.CreateOptions{})
	c.answers("create in another namespace", err, badRequest)
	if c.web().UID == first.UID {
		c.Error("a Service that is created again has the same UID")
	}
}

func uid(c *Cluster) {
	s := c.web()
	own := s.UID
	c.patch(`{"metadata":{"uid":"`+otherUID+`"}}`, invalid)
	c.patch(`{"metadata":{"uid":"`+otherUID+`"}}`, invalid, "status")
	c.patch(`{"metadata":{"uid":"`+otherUID+`","resourceVersion":"1"}}`, conflict)
	c.patch(`{"metadata":{"uid":"`+string(own)+`"}}`, ok)
	s.UID = otherUID
	c.update("with another UID", s, conflict)
	c.delete(*metav1.NewPreconditionDeleteOptions(otherUID), conflict)
	s.UID = ""
	same(c, "UID after an update without one", c.update("without a UID", s, ok).UID, own)
	c.delete(*metav1.NewPreconditionDeleteOptions(string(own)), ok)
}

func resourceVersion(c *Cluster) {
	old := c.web()
	now := c.patch(`{"metadata":{"labels":{"a":"1"}}}`, ok)
	c.update("of an old version", old, conflict)
	_, err := c.services.UpdateStatus(c.Context(), old, metav1.UpdateOptions{})
	c.answers("update the status of an old version", err, conflict)
	c.patch(`{"metadata":{"resourceVersion":"`+old.ResourceVersion+`"}}`, conflict)
	c.delete(*metav1.NewRVDeletionPrecondition(old.ResourceVersion), conflict)
	c.patch(`{"metadata":{"resourceVersion":"`+now.ResourceVersion+`"}}`, ok)
	old.ResourceVersion = ""
	same(c, "labels", c.update("without a version", old, ok).Labels, nil)
}

func missingObject(c *Cluster) {
	s := c.web()
	c.delete(metav1.DeleteOptions{}, ok)
	c.wantGone()
	c.delete(metav1.DeleteOptions{}, notFound)
	c.patch(`{}`, notFound)
	c.patch(address, notFound, "status")
	c.update("of a deleted Service", s, conflict)
	c.update("that creates a Service", newService("web"), ok)
	_, err := c.client.CoreV1().ConfigMaps(c.namespace).Update(c.Context(), &v1.ConfigMap{ObjectMeta: named("none")}, metav1.UpdateOptions{})
	c.answers("update a missing ConfigMap", err, notFound)
}

func noChange(c *Cluster) {
	c.web()
	s := c.patch(address, ok, "status")
	w := c.watch(metav1.ListOptions{ResourceVersion: s.ResourceVersion})
	c.update("without a change", s, ok)
	c.patch(address, ok, "status")
	c.patch(`{"metadata":{"annotations":{"absent":null},"creationTimestamp":"2001-01-01T00:00:00Z"}}`, ok)
	same(c, "version", c.get().ResourceVersion, s.ResourceVersion)
	c.delete(metav1.DeleteOptions{}, ok)
	c.next(w, watch.Deleted, "web")
}

func dryRun(c *Cluster) {
	dry := []string{metav1.DryRunAll}
	_, err := c.services.Create(c.Context(), newService("web"), metav1.CreateOptions{DryRun: dry})
	c.answers("create", err, ok)
	c.wantGone()
	s := c.web()
	s.Labels = map[string]string{"a": "1"}
	_, err = c.services.Update(c.Context(), s, metav1.UpdateOptions{DryRun: dry})
	c.answers("update", err, ok)
	c.delete(metav1.DeleteOptions{DryRun: dry}, ok)
	same(c, "version", c.get().ResourceVersion, s.ResourceVersion)
}

func finalizers(c *Cluster) {
	c.web()
	s := c.patch(`{"metadata":{"finalizers":["`+finalizer+`"]}}`, ok, "status")
	w := c.watch(metav1.ListOptions{ResourceVersion: s.ResourceVersion})
	s.DeletionTimestamp = new(metav1.Now())
	c.update("that sets the time of deletion", s, invalid)

	c.delete(metav1.DeleteOptions{}, ok)
	deleted := c.next(w, watch.Modified, "web")
	if deleted.DeletionTimestamp == nil {
		c.Fatal("a deleted Service has no time of deletion")
	}
	c.delete(metav1.DeleteOptions{}, ok)
	c.patch(`{"metadata":{"deletionTimestamp":null}}`, ok)
	c.patch(`{"metadata":{"finalizers":["`+finalizer+`","example.org/late"]}}`, invalid)
	same(c, "version", c.get().ResourceVersion, deleted.ResourceVersion)

	c.patch(`{"metadata":{"finalizers":null}}`, ok, "status")
	same(c, "finalizers in the last event", c.next(w, watch.Deleted, "web").Finalizers, []string{finalizer})
	c.wantGone()
}

func metadata(c *Cluster) {
	c.web()
	annotations := func(size int) string {
		return fmt.Sprintf(`{"metadata":{"annotations":{"a":%q}}}`, strings.Repeat("x", size-len("a")))
	}
	c.patch(annotations(validation.TotalAnnotationSizeLimitB), ok)
	c.patch(`{"metadata":{"annotations":{"b":""}}}`, invalid)
	c.patch(annotations(validation.TotalAnnotationSizeLimitB+1), invalid, "status")
	c.patch(`{"metadata":{"annotations":{"a":null,"no key":""}}}`, invalid)
	c.patch(`{"metadata":{"labels":{"a":"no value"}}}`, invalid)
}

func patchTypes(c *Cluster) {
	c.web()
	for _, step := range []struct {
		kind  types.PatchType
		patch string
		want  int32
		ports int
	}{
		{types.StrategicMergePatchType, `{"spec":{"ports":[{"name":"https","port":443}]}}`, ok, 2},
		{types.JSONPatchType, `[{"op":"test","path":"/spec/type","value":"ClusterIP"},{"op":"remove","path":"/spec/ports/0"}]`, invalid, 2},
		{types.JSONPatchType, `[{"op":"add","path":"/spec/ports/-","value":{"name":"dns","port":53}}]`, ok, 3},
		{types.MergePatchType, `{"spec":{"ports":[{"name":"ssh","port":22}]}}`, ok, 1},
		{types.MergePatchType, `{"spec":{"ports":"none"}}`, invalid, 1},
		{types.MergePatchType, `{`, badRequest, 1},
	} {
		_, err := c.services.Patch(c.Context(), "web", step.kind, []byte(step.patch), metav1.PatchOptions{})
		c.answers(step.patch, err, step.want)
		same(c, "ports after "+step.patch, len(c.get().Spec.Ports), step.ports)
	}
}

func apply(c *Cluster) {
	for _, value := range []string{"created", "changed"} {
		body := `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"web"},"data":{"a":"` + value + `"}}`
		m, err := c.client.CoreV1().ConfigMaps(c.namespace).Patch(c.Context(), "web", types.ApplyPatchType, []byte(body), metav1.PatchOptions{FieldManager: "test"})
		c.answers(body, err, ok)
		same(c, "data", m.Data, map[string]string{"a": value})
	}
}

func configMap(c *Cluster) {
	for _, one := range []struct {
		name string
		size int
		want int32
	}{{"full", v1.MaxSecretSize, ok}, {"too-full", v1.MaxSecretSize + 1, invalid}, {"No_Name", 1, invalid}} {
		m := &v1.ConfigMap{ObjectMeta: named(one.name), Data: map[string]string{"a": strings.Repeat("x", one.size)}}
		_, err := c.client.CoreV1().ConfigMaps(c.namespace).Create(c.Context(), m, metav1.CreateOptions{})
		c.answers(one.name, err, one.want)
	}
}

func lease(c *Cluster) {
	leases := c.client.CoordinationV1().Leases(c.namespace)
	kubetest.Create(c, leases, &coordinationv1.Lease{ObjectMeta: named("leader")})
	_, err := leases.Update(c.Context(), &coordinationv1.Lease{ObjectMeta: named("leader")}, metav1.UpdateOptions{})
	c.answers("update without a version", err, invalid)
}

func secret(c *Cluster) {
	s := kubetest.Create(c, c.client.CoreV1().Secrets(c.namespace), &v1.Secret{ObjectMeta: named("web"), StringData: map[string]string{"a": "1"}})
	same(c, "type", s.Type, v1.SecretTypeOpaque)
	same(c, "data", s.Data, map[string][]byte{"a": []byte("1")})
	same(c, "string data", s.StringData, nil)
}

func generation(c *Cluster) {
	sets, labels := c.client.AppsV1().DaemonSets(c.namespace), map[string]string{"app": "web"}
	set := kubetest.Create(c, sets, &appsv1.DaemonSet{ObjectMeta: named("web"), Spec: appsv1.DaemonSetSpec{
		Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: v1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: labels},
			Spec:       v1.PodSpec{NodeSelector: labels, Containers: []v1.Container{{Name: "web", Image: "web"}}},
		},
	}})
	same(c, "when new", set.Generation, 1)
	same(c, "after a label", kubetest.Update(c, sets, "web", func(d *appsv1.DaemonSet) { d.Labels = labels }).Generation, 1)
	same(c, "after a change of the spec", kubetest.Update(c, sets, "web", func(d *appsv1.DaemonSet) { d.Spec.MinReadySeconds = 5 }).Generation, 2)
}

// helpers: Create and Update of package kubetest take each part of an object on its own way.
func helpers(c *Cluster) {
	s := newService("web")
	s.Finalizers, s.Status.LoadBalancer.Ingress = []string{finalizer}, []v1.LoadBalancerIngress{{IP: "192.0.2.1"}}
	same(c, "addresses", len(kubetest.Create(c, c.services, s).Status.LoadBalancer.Ingress), 1)
	kubetest.Update(c, c.services, "web", func(s *v1.Service) {
		s.Spec.Ports[0].Port, s.Status, s.DeletionTimestamp = 81, v1.ServiceStatus{}, new(metav1.Now())
	})
	s = c.get()
	same(c, "port", s.Spec.Ports[0].Port, 81)
	same(c, "status", s.Status, v1.ServiceStatus{})
	same(c, "deleted", s.DeletionTimestamp != nil, true)
}
