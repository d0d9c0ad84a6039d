package controller

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"google.golang.org/grpc/status"

	"underlay/internal/lists"
)

// ClassCheck describes how the driver handles the parameters of a class.
type ClassCheck struct {
	// Err is the error with which the driver rejects every request of the class, or nil.
	Err error
	// RequiresEncryption is true if the class works only with a volume type that encrypts.
	RequiresEncryption bool
	// Ignored has the names of the unknown parameters that do not cause Err.
	Ignored []string
}

// CheckStorageClass checks the parameters of a StorageClass.
func CheckStorageClass(parameters map[string]string) ClassCheck {
	o := &createRequest{metadata: map[string]string{}}
	unknown, err := storageClass.read(parameters, o)
	check := newClassCheck(unknown, o.isEssential, err)
	check.RequiresEncryption = o.encryptedBy != ""
	return check
}

// CheckSnapshotClass checks the parameters of a VolumeSnapshotClass.
func CheckSnapshotClass(parameters map[string]string) ClassCheck {
	o := &copyRequest{metadata: map[string]string{}}
	unknown, err := snapshotClass.read(parameters, o)
	return newClassCheck(unknown, o.isEssential, err)
}

func newClassCheck(unknown unknownParameters, isEssential essential, invalid error) ClassCheck {
	refused := unknown.only(isEssential)
	check := ClassCheck{Ignored: lists.Filter(unknown.names, func(name string) bool { return !slices.Contains(refused.names, name) })}
	if err := cmp.Or(refused.refusal(), invalid); err != nil {
		check.Err = errors.New(status.Convert(err).Message())
	}
	return check
}

// IsUnknownClaimAnnotation reports whether an annotation of a PVC has the driver's prefix, but is unknown to the driver.
func IsUnknownClaimAnnotation(name string) bool {
	_, _, known := claimAnnotations.find(name)
	return !known && strings.HasPrefix(strings.ToLower(name), annotationPrefix)
}
