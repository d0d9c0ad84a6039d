package kubetest

import (
	"fmt"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/client-go/kubernetes/scheme"
	clienttesting "k8s.io/client-go/testing"
)

func (t *table) patch(action clienttesting.PatchActionImpl) (object, error) {
	old, err := t.get(action.Namespace, action.Name)
	if err != nil && action.PatchType == types.ApplyPatchType {
		next, _, err := scheme.Codecs.UniversalDeserializer().Decode(action.Patch, nil, nil)
		if err != nil {
			return nil, apierrors.NewBadRequest(err.Error())
		}
		return t.create(action.Namespace, next.(object), action.PatchOptions.DryRun)
	}
	if err != nil {
		return nil, err
	}
	next, err := patched(old, action.PatchType, action.Patch)
	if err != nil {
		return nil, err
	}
	return t.replace(old, next, action.Subresource, action.PatchOptions.DryRun)
}

// patched returns a copy of the object with the patch applied.
func patched(old object, kind types.PatchType, patch []byte) (object, error) {
	text, err := json.Marshal(old)
	if err != nil {
		return nil, err
	}
	next := empty(old)
	switch kind {
	case types.StrategicMergePatchType, types.ApplyPatchType:
		text, err = strategicpatch.StrategicMergePatch(text, patch, next)
	case types.MergePatchType:
		text, err = jsonpatch.MergePatch(text, patch)
	case types.JSONPatchType:
		var operations jsonpatch.Patch
		if operations, err = jsonpatch.DecodePatch(patch); err == nil {
			if text, err = operations.Apply(text); err != nil {
				return nil, invalid(old, nil)
			}
		}
	default:
		err = fmt.Errorf("the fake API server takes no patch of type %s", kind)
	}
	if err != nil {
		return nil, apierrors.NewBadRequest(err.Error())
	}
	if err := json.Unmarshal(text, next); err != nil {
		return nil, invalid(old, nil)
	}
	return next, nil
}
