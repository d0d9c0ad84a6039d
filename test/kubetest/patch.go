package kubetest

import (
	"fmt"

	jsonpatch "gopkg.in/evanphx/json-patch.v4"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
)

// patched returns a copy of the object with the patch applied.
func patched(old object, kind types.PatchType, patch []byte) (object, error) {
	text, err := json.Marshal(old)
	if err != nil {
		return nil, err
	}
	next := empty(old)
	switch kind {
	case types.StrategicMergePatchType:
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
