package connect

import (
	"underlay/pkg/config"
	"underlay/pkg/openstack"
	"underlay/pkg/openstack/storage"
)

// Storage returns the client for Cinder in the same cloud. It makes no API call.
func Storage(cfg *config.Config, client *openstack.Client) *storage.Client {
	return storage.New(client.Session(), storage.Options{IgnoreMicroversion: cfg.BlockStorage.IgnoreVolumeMicroversion})
}

// ReadPages reads all pages of a list and returns the matching items.
func ReadPages[T any](read func(marker string) ([]T, string, error), wanted func(T) bool) ([]T, error) {
	var all []T
	for marker := ""; ; {
		page, next, err := read(marker)
		if err != nil {
			return nil, err
		}
		for _, one := range page {
			if wanted(one) {
				all = append(all, one)
			}
		}
		if next == "" || next == marker {
			return all, nil
		}
		marker = next
	}
}
