package app

import (
	"os"
	"runtime/debug"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
)

// gcPercent lets the heap grow by half between two collections instead of doubling. The process is idle most of the
// time, so memory costs more than collections.
const gcPercent = 50

// tuneCollector applies gcPercent unless the environment has GOGC.
func tuneCollector() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
}

// trim drops what is large and read by nobody from an object for the informers' cache. The API server keeps both: an
// update without managedFields leaves them as they are, and the status of a Node is only patched.
func trim(object any) (any, error) {
	if service, ok := object.(*v1.Service); ok && service.Spec.Type == v1.ServiceTypeLoadBalancer {
		return object, nil // its managedFields show which annotations a manifest sets
	}
	if accessor, err := meta.Accessor(object); err == nil {
		accessor.SetManagedFields(nil)
	}
	if node, ok := object.(*v1.Node); ok {
		node.Status.Images = nil
	}
	return object, nil
}
