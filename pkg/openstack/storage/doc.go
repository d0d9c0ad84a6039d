// Package storage is the OpenStack client of the CSI driver. It calls the Block Storage service
// (https://docs.openstack.org/api-ref/block-storage/v3/) and the volume attachments of the Compute service
// (https://docs.openstack.org/api-ref/compute/). It uses the types of pkg/volumes/block, and implements
// pkg/volumes/controller.Cloud.
//
// Each method makes one API call unless its comment says otherwise. After a lost response, a write is sent again only
// if it addresses an object by ID and repeating it is harmless; the services never reuse an ID. Any other write returns
// cloud.ErrAmbiguous.
package storage
