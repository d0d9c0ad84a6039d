package kubetest

import (
	"cmp"
	"strconv"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// withFields are the resources that have more selectable fields than name and namespace.
var withFields = map[schema.GroupResource]object{
	{Resource: "events"}: &v1.Event{}, {Resource: "nodes"}: &v1.Node{}, {Resource: "pods"}: &v1.Pod{},
	{Resource: "secrets"}: &v1.Secret{}, {Resource: "services"}: &v1.Service{},
}

// selector returns what a list or a watch selects.
func selector(resource schema.GroupResource, namespace string, options metav1.ListOptions) (func(object) bool, error) {
	byLabel, err := labels.Parse(options.LabelSelector)
	if err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	byField, err := fields.ParseSelector(options.FieldSelector)
	if err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	known := fieldsOf(cmp.Or[object](withFields[resource], &v1.ConfigMap{}))
	for _, term := range byField.Requirements() {
		if !known.Has(term.Field) {
			return nil, apierrors.NewBadRequest("field label not supported: " + term.Field)
		}
	}
	return func(o object) bool {
		return (namespace == "" || namespace == o.GetNamespace()) &&
			byLabel.Matches(labels.Set(o.GetLabels())) && (byField.Empty() || byField.Matches(fieldsOf(o)))
	}, nil
}

func fieldsOf(o object) fields.Set {
	set := fields.Set{}
	switch o := o.(type) {
	case *v1.Event:
		about := o.InvolvedObject
		set = fields.Set{
			"involvedObject.kind": about.Kind, "involvedObject.namespace": about.Namespace, "involvedObject.name": about.Name,
			"involvedObject.uid": string(about.UID), "involvedObject.apiVersion": about.APIVersion,
			"reason": o.Reason, "type": o.Type, "source": cmp.Or(o.Source.Component, o.ReportingController),
		}
	case *v1.Node:
		set["spec.unschedulable"] = strconv.FormatBool(o.Spec.Unschedulable)
	case *v1.Pod:
		set["spec.nodeName"], set["status.phase"] = o.Spec.NodeName, string(o.Status.Phase)
	case *v1.Secret:
		set["type"] = string(o.Type)
	}
	set["metadata.name"], set["metadata.namespace"] = o.GetName(), o.GetNamespace()
	return set
}
