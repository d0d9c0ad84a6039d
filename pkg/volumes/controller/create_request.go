package controller

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"underlay/pkg/volumes/block"
)

// createRequest is a parsed CreateVolumeRequest.
type createRequest struct {
	name  string
	sizes sizeRange
	// volumeType is a name or an ID, or "".
	volumeType string
	// zone is the parameter "availability" of the class, or "".
	zone string
	// zones are the zones that the topology allows, in order of preference; nil if it allows any.
	zones      []string
	topologies []*csi.Topology
	// regional is true if nodes in every zone can use the volume. It is known once the volume exists.
	regional    bool
	mkfsOptions string
	metadata    map[string]string
	// sourceVolumeID and sourceSnapshotID are IDs; at most one is set.
	sourceVolumeID, sourceSnapshotID string
	// multiWriter is true if several nodes write to the volume at the same time.
	multiWriter bool
	// encryptedBy is the parameter that requires an encrypted volume, or "".
	encryptedBy string
	// sparseRestore is true if Cinder may skip the zeros of a full backup.
	sparseRestore bool
}

// key identifies the request across retries. It changes if the StorageClass is recreated with another volume type.
func (c *createRequest) key() string { return c.name + "\n" + c.volumeType }

// sizeRange is a range in GiB; a maxGiB of 0 is no limit.
type sizeRange struct{ minGiB, maxGiB int64 }

func (s sizeRange) has(gib int64) bool { return gib >= s.minGiB && (s.maxGiB == 0 || gib <= s.maxGiB) }

// readSizeRange rounds a capacity range to whole GiB. fallback is the minimum if the range has
// none.
func readSizeRange(r *csi.CapacityRange, fallback int64) (sizeRange, error) {
	required, limit := r.GetRequiredBytes(), r.GetLimitBytes()
	if required < 0 || limit < 0 {
		return sizeRange{}, invalidArgument("a size is negative")
	}
	if limit > 0 && limit < required {
		return sizeRange{}, status.Errorf(codes.OutOfRange, "the limit of %d bytes is below the required %d bytes", limit, required)
	}
	s := sizeRange{minGiB: required / gib, maxGiB: limit / gib}
	if required%gib != 0 {
		s.minGiB++
	}
	if s.minGiB == 0 {
		s.minGiB = fallback
	}
	if limit > 0 && s.maxGiB < s.minGiB {
		return sizeRange{}, status.Errorf(codes.OutOfRange, "Cinder volume sizes are whole GiB, and there is no such size between %d and %d bytes", required, limit)
	}
	return s, nil
}

// readCreateRequest parses and validates a request.
func (s *Service) readCreateRequest(ctx context.Context, r *csi.CreateVolumeRequest) (*createRequest, error) {
	if r.GetName() == "" {
		return nil, invalidArgument("the request has no name")
	}
	if len(r.GetName()) > 255 {
		return nil, invalidArgument("Cinder allows names of up to 255 bytes, and the name has %d", len(r.GetName()))
	}
	if err := checkCapabilities(r.GetVolumeCapabilities()); err != nil {
		return nil, err
	}
	o := &createRequest{name: r.GetName(), metadata: map[string]string{block.MetadataCluster: s.cluster}}
	var err error
	if o.sizes, err = readSizeRange(r.GetCapacityRange(), 0); err != nil {
		return nil, err
	}
	if err := s.readClasses(ctx, r, o); err != nil {
		return nil, err
	}
	recordCapabilities(o.metadata, r.GetVolumeCapabilities())
	o.readTopology(r.GetAccessibilityRequirements())
	for _, c := range r.GetVolumeCapabilities() {
		o.multiWriter = o.multiWriter || manyWriters(c.GetAccessMode().GetMode())
	}
	return o, o.readSource(r.GetVolumeContentSource())
}

// readClasses reads the parameters of the StorageClass, and then those of the VolumeAttributesClass, which take
// precedence.
func (s *Service) readClasses(ctx context.Context, r *csi.CreateVolumeRequest, o *createRequest) error {
	unknown, err := storageClass.read(r.GetParameters(), o)
	if err := cmp.Or(s.checkUnknown(ctx, claimSubject(o.metadata), unknown, o.isEssential), err); err != nil {
		return err
	}
	attributes := modifyRequest{metadata: map[string]string{}}
	unknown, err = attributesClass.read(r.GetMutableParameters(), &attributes)
	if err := cmp.Or(s.refuseUnknown(ctx, claimSubject(o.metadata), unknown), err); err != nil {
		return err
	}
	o.volumeType = cmp.Or(attributes.volumeType, o.volumeType)
	maps.Copy(o.metadata, attributes.metadata)
	if o.encryptedBy != "" {
		o.metadata[metadataEncryption] = encryptionRequired
	}
	return nil
}

// appendMetadata adds the JSON object in the parameter appendVolumeMetadata to metadata. It does not overwrite existing
// keys, except the cluster's name: as with cinder-csi-plugin, a class may set another one. An empty value adds nothing.
func appendMetadata(metadata map[string]string, object string) error {
	if object == "" {
		return nil
	}
	var extra map[string]string
	if err := json.Unmarshal([]byte(object), &extra); err != nil {
		return invalidArgument("the parameter appendVolumeMetadata is not a JSON object of strings: %v", err)
	}
	for key, value := range extra {
		if err := checkMetadata(key, value); err != nil {
			return err
		}
		if _, taken := metadata[key]; !taken || key == block.MetadataCluster {
			metadata[key] = value
		}
	}
	return nil
}

// checkMetadata returns an error for metadata that Cinder would refuse.
func checkMetadata(key, value string) error {
	if key == "" || len(key) > 255 || len(value) > 255 {
		return invalidArgument("Cinder allows metadata keys of 1 to 255 bytes and values of up to 255 bytes: %q", key)
	}
	return nil
}

func (c *createRequest) readTopology(r *csi.TopologyRequirement) {
	c.topologies = r.GetPreferred()
	if len(c.topologies) == 0 {
		c.topologies = r.GetRequisite()
	}
	seen := map[string]bool{}
	for _, list := range [][]*csi.Topology{r.GetPreferred(), r.GetRequisite()} {
		for _, t := range list {
			if zone := t.GetSegments()[block.TopologyZone]; zone != "" && !seen[zone] {
				seen[zone] = true
				c.zones = append(c.zones, zone)
			}
		}
	}
}

func (c *createRequest) readSource(source *csi.VolumeContentSource) error {
	if source == nil {
		return nil
	}
	c.sourceVolumeID, c.sourceSnapshotID = source.GetVolume().GetVolumeId(), source.GetSnapshot().GetSnapshotId()
	if c.sourceVolumeID == "" && c.sourceSnapshotID == "" {
		return invalidArgument("the request names neither a volume nor a snapshot as its source")
	}
	return nil
}
