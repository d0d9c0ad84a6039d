package controller

import (
	"cmp"
	"errors"

	"google.golang.org/grpc/status"
)

// CheckStorageClass returns an error if the driver would reject every PVC of a StorageClass with these parameters.
// Otherwise, requiresEncryption reports whether the class works only with a volume type that encrypts.
func CheckStorageClass(parameters map[string]string) (requiresEncryption bool, err error) {
	o := &createRequest{metadata: map[string]string{}}
	unknown, err := storageClass.read(parameters, o)
	return o.encryptedBy != "", withoutCode(cmp.Or(unknown.only(o.isEssential).refusal(), err))
}

// CheckSnapshotClass returns an error if the driver would reject every VolumeSnapshot of a class with these parameters.
func CheckSnapshotClass(parameters map[string]string) error {
	o := &copyRequest{metadata: map[string]string{}}
	unknown, err := snapshotClass.read(parameters, o)
	return withoutCode(cmp.Or(unknown.only(o.isEssential).refusal(), err))
}

func withoutCode(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(status.Convert(err).Message())
}
