package explain

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
)

// List returns the objects of a kind, for suggestions and shell completion. It returns nil after an error.
func List(ctx context.Context, client kubernetes.Interface, kind, namespace string, o metav1.ListOptions) []metav1.Object {
	switch core := client.CoreV1(); kind {
	case KindService:
		return Items(core.Services(namespace).List(ctx, o))
	case KindNode:
		return Items(core.Nodes().List(ctx, o))
	case KindVolume:
		return Items(core.PersistentVolumes().List(ctx, o))
	case KindClaim:
		return Items(core.PersistentVolumeClaims(namespace).List(ctx, o))
	case KindPod:
		return Items(core.Pods(namespace).List(ctx, o))
	}
	return nil
}

// Items returns the objects in the result of a list call, or nil if the call has failed.
func Items(list runtime.Object, err error) (all []metav1.Object) {
	if err != nil {
		return nil
	}
	_ = meta.EachListItem(list, func(item runtime.Object) error { // it fails only for an object that is not a list
		if object, is := item.(metav1.Object); is {
			all = append(all, object)
		}
		return nil
	})
	return all
}
