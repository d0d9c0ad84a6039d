package loadbalancer

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/cloud-provider/service/helpers"
	"k8s.io/klog/v2"

	"underlay/pkg/loadbalancer/tree"
)

// annotate writes the load balancer's id, address and settings to the Service's annotations if they differ, and records
// the reconcile. It writes the address even if the status shows a host name. It keeps an id that a user set to share a
// load balancer, including one set during this reconcile, which the next reconcile handles. A failed write is only
// logged: the next reconcile retries.
func (c *Controller) annotate(ctx context.Context, s *serviceInfo, actual *tree.Actual, status *v1.LoadBalancerStatus, address, settings string) error {
	wanted := map[string]*string{}
	if b := actual.Balancer; b != nil && s.annotatedID() != b.ID && !c.idChangedSince(s) {
		wanted[annotationID] = &b.ID
	}
	if address != "" && s.service.Annotations[annotationAddress] != address {
		wanted[annotationAddress] = &address
	}
	if now, there := s.service.Annotations[annotationSettings]; settings != "" && now != settings {
		wanted[annotationSettings] = &settings
	} else if settings == "" && there {
		wanted[annotationSettings] = nil
	}
	written := map[string]string{}
	if len(wanted) > 0 {
		if err := c.patchAnnotations(ctx, s, wanted); err != nil {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			klog.FromContext(ctx).Error(err, "Cannot write the load balancer's address to the Service", "service", s.owner.String())
		} else {
			for key, value := range wanted {
				if written[key] = ""; value != nil {
					written[key] = *value
				}
			}
		}
	}
	if len(written) == 0 {
		written = nil
	}
	c.states.store(s, actual, written, settings, status)
	return nil
}

// idChangedSince reports whether the annotation with the id has changed since the
// Service was read for this reconcile.
func (c *Controller) idChangedSince(s *serviceInfo) bool {
	return slices.ContainsFunc(c.listServices(), func(now *v1.Service) bool {
		return string(now.UID) == s.owner.UID && now.Annotations[annotationID] != s.service.Annotations[annotationID]
	})
}

// removeAnnotations removes our annotations from a Service that still exists without a load balancer: a stale id would
// later be mistaken for a request to share. The id of a shared load balancer was set by the user, and is kept.
func (c *Controller) removeAnnotations(ctx context.Context, s *serviceInfo, shared string) error {
	if s.service.DeletionTimestamp != nil {
		return nil
	}
	gone := map[string]*string{}
	for _, key := range ownAnnotations {
		// An id without our address annotation was set by the user, for later use.
		if _, ok := s.service.Annotations[key]; ok && s.everServed() && (key != annotationID || shared == "" || s.annotatedID() != shared) {
			gone[key] = nil
		}
	}
	if len(gone) == 0 {
		return nil
	}
	return c.patchAnnotations(ctx, s, gone)
}

// patchAnnotations writes annotations; a nil value removes one. It does nothing if the Service was deleted or
// recreated.
func (c *Controller) patchAnnotations(ctx context.Context, s *serviceInfo, values map[string]*string) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": s.owner.UID, "annotations": values}})
	if err != nil {
		return fmt.Errorf("write patch of annotations: %w", err)
	}
	services := c.kubernetes.CoreV1().Services(s.owner.Namespace)
	// Patch the way the framework writes its finalizer: the controllers' service accounts may not write elsewhere.
	_, err = services.Patch(ctx, s.owner.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	switch {
	case err == nil:
		klog.FromContext(ctx).V(2).Info("Annotated", "service", s.owner.String(), "annotations", slices.Sorted(maps.Keys(values)))
		return nil
	case apierrors.IsNotFound(err), apierrors.IsConflict(err):
		return nil
	default:
		return fmt.Errorf("annotate Service %s: %w", s.owner, err)
	}
}

// updateStatus writes the status where the framework does not: after its node sync and after a
// repair.
func (c *Controller) updateStatus(ctx context.Context, s *serviceInfo, status *v1.LoadBalancerStatus) error {
	if shows, _ := c.states.showsStatus(s, status); shows {
		return nil
	}
	all := c.listServices()
	i := slices.IndexFunc(all, func(now *v1.Service) bool { return string(now.UID) == s.owner.UID })
	if i < 0 {
		return nil
	}
	if !helpers.LoadBalancerStatusEqual(&all[i].Status.LoadBalancer, status) {
		if err := c.patchStatus(ctx, s, status); err != nil {
			return fmt.Errorf("write the status of Service %s: %w", s.owner, err)
		}
	}
	c.states.setStatus(s, status)
	return nil
}

// patchStatus replaces the addresses in the Service's status, unless the Service was deleted or recreated.
func (c *Controller) patchStatus(ctx context.Context, s *serviceInfo, status *v1.LoadBalancerStatus) error {
	patch, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"uid": s.owner.UID},
		"status":   map[string]any{"loadBalancer": map[string]any{"ingress": status.Ingress}},
	})
	if err != nil {
		return err
	}
	_, err = c.kubernetes.CoreV1().Services(s.owner.Namespace).Patch(ctx, s.owner.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil
	}
	return err
}

func sortedKeys(m map[string]string) []string { return slices.Sorted(maps.Keys(m)) }
