package controller

import (
	"cmp"
	"errors"

	"google.golang.org/grpc/status"
)

// CheckStorageClass returns why the driver refuses every PVC of a class with these parameters. If it does not,
// requiresEncryption reports whether it refuses them unless the volume type encrypts.
func CheckStorageClass(parameters map[string]string) (requiresEncryption bool, err error) {
	o := &createRequest{metadata: map[string]string{}}
	unknown, err := storageClass.read(parameters, o)
	return o.encryptedBy != "", withoutCode(cmp.Or(unknown.only(o.mayLack).refusal(), err))
}

// CheckSnapshotClass returns why the driver refuses every VolumeSnapshot of a class with these parameters.
func CheckSnapshotClass(parameters map[string]string) error {
	o := &copyRequest{metadata: map[string]string{}}
	unknown, err := snapshotClass.read(parameters, o)
	return withoutCode(cmp.Or(unknown.only(o.mayLack).refusal(), err))
}

func withoutCode(err error) error {
	if err == nil {
		return nil
	}
	return errors.New(status.Convert(err).Message())
}
