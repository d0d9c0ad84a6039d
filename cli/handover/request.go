package handover

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"underlay/internal/text"
	"underlay/pkg/config"
)

// Request describes which resources the operator wants to move, and from which cluster.
type Request struct {
	// From has the identifiers of the old cluster. Each is its ID, its --cluster-name, or its CSI driver's --cluster.
	From []string
	// Objects are the objects that the operator has named. If there are none, the request selects all objects in
	// Namespace, or in all namespaces if Namespace is "".
	Objects   []Object
	Namespace string
	// StorageClass is the class for all new PVCs. If it is "", the plan chooses a class for each.
	StorageClass string
	// Revoked is true if the operator confirms that the old cluster's credentials are revoked, so that it cannot reach
	// the cloud now or later.
	Revoked bool
	// NewKubectl and OldKubectl have the flags that select each cluster in the commands that the plan suggests to the
	// operator.
	NewKubectl, OldKubectl Kubectl
}

// Kind is a kind of object that the operator can name in a request.
type Kind string

// These are the values of Kind.
const (
	Service Kind = "service"
	Claim   Kind = "pvc"
	Volume  Kind = "volume"
)

// Object identifies a Service, a PVC or a Cinder volume. For a volume, Name is its ID and Namespace is empty.
type Object struct {
	Kind            Kind
	Namespace, Name string
}

// String returns the object in the format that ParseObject accepts.
func (o Object) String() string {
	if o.Kind == Volume {
		return "volume/" + o.Name
	}
	return string(o.Kind) + "/" + o.key()
}

func (o Object) key() string { return o.Namespace + "/" + o.Name }

var kindsByName = map[string]Kind{
	"service": Service, "services": Service, "svc": Service,
	"pvc": Claim, "claim": Claim, "persistentvolumeclaim": Claim, "persistentvolumeclaims": Claim,
}

// ParseObject parses service/NAME, pvc/NAME or volume/ID. A NAME may have the form NAMESPACE/NAME, and is otherwise in
// the given namespace.
func ParseObject(arg, namespace string) (Object, error) {
	kind, name, _ := strings.Cut(arg, "/")
	if id, ok := config.ParseUUID(name); ok && strings.EqualFold(kind, string(Volume)) {
		return Object{Kind: Volume, Name: id}, nil
	}
	if before, after, ok := strings.Cut(name, "/"); ok {
		namespace, name = before, after
	}
	o := Object{kindsByName[strings.ToLower(kind)], namespace, name}
	if o.Kind == "" || !o.valid() {
		return Object{}, fmt.Errorf("%q is none of service/NAME, pvc/NAME and volume/ID", text.Short(arg))
	}
	return o, nil
}

func (o Object) valid() bool {
	return len(validation.IsDNS1123Label(o.Namespace))+len(validation.IsDNS1123Subdomain(o.Name)) == 0
}

// isNamed reports whether the operator has named the object explicitly, as opposed to selecting its whole namespace.
func (r *Request) isNamed(o Object) bool { return slices.Contains(r.Objects, o) }

// selects reports whether the request includes the object, either by name or through its namespace.
func (r *Request) selects(o Object) bool {
	return r.isNamed(o) || len(r.Objects) == 0 && (r.Namespace == "" || r.Namespace == o.Namespace)
}
