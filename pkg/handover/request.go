package handover

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/validation"

	"underlay/internal/text"
	"underlay/pkg/config"
)

// Request is what the operator asks for.
type Request struct {
	// From are what the old cluster is known by: its ID, its --cluster-name, and its CSI driver's --cluster.
	From []string
	// Objects are the chosen ones; none chooses all in Namespace, or with "" in all namespaces.
	Objects   []Object
	Namespace string
	// StorageClass is that of all new claims; "" leaves the choice to the plan.
	StorageClass string
	// Revoked: the old cluster cannot reach the cloud, now or later.
	Revoked bool
	// NewKubectl and OldKubectl are for the commands in notes and refusals.
	NewKubectl, OldKubectl Kubectl
}

// Kind is a kind of object that can be chosen.
type Kind string

// The kinds.
const (
	Service Kind = "service"
	Claim   Kind = "pvc"
	Volume  Kind = "volume"
)

// Object is a Service, a claim, or a volume by its ID, which has no namespace.
type Object struct {
	Kind            Kind
	Namespace, Name string
}

// String is what ParseObject reads.
func (o Object) String() string {
	if o.Kind == Volume {
		return "volume/" + o.Name
	}
	return string(o.Kind) + "/" + o.key()
}

func (o Object) key() string { return o.Namespace + "/" + o.Name }

var kinds = map[string]Kind{
	"service": Service, "services": Service, "svc": Service,
	"pvc": Claim, "claim": Claim, "persistentvolumeclaim": Claim, "persistentvolumeclaims": Claim,
}

// ParseObject reads service/NAME, pvc/NAME, either with NAMESPACE/NAME, and volume/ID.
func ParseObject(arg, namespace string) (Object, error) {
	kind, name, _ := strings.Cut(arg, "/")
	if id, ok := config.ParseUUID(name); ok && strings.EqualFold(kind, string(Volume)) {
		return Object{Kind: Volume, Name: id}, nil
	}
	if before, after, ok := strings.Cut(name, "/"); ok {
		namespace, name = before, after
	}
	o := Object{kinds[strings.ToLower(kind)], namespace, name}
	if o.Kind == "" || !o.valid() {
		return Object{}, fmt.Errorf("%q is none of service/NAME, pvc/NAME and volume/ID", text.Short(arg))
	}
	return o, nil
}

func (o Object) valid() bool {
	return len(validation.IsDNS1123Label(o.Namespace))+len(validation.IsDNS1123Subdomain(o.Name)) == 0
}

// names reports whether the operator has named the object itself.
func (r *Request) names(o Object) bool { return slices.Contains(r.Objects, o) }

func (r *Request) chooses(o Object) bool {
	return r.names(o) || len(r.Objects) == 0 && (r.Namespace == "" || r.Namespace == o.Namespace)
}
