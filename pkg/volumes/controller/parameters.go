package controller

import (
	"cmp"
	"slices"
	"strconv"

	"underlay/pkg/config"
	"underlay/pkg/volumes/block"
)

// Parameters lists all parameters by object.
var Parameters = slices.Concat(
	storageClass.declared(), snapshotClass.declared(), groupSnapshotClass.declared(), attributesClass.declared(), claimAnnotations.declared(),
)

// sidecarPrefix is reserved for the sidecars. They consume most parameters with it, refuse those
// that they do not know, and add some that name the objects of a request (--extra-create-metadata).
const sidecarPrefix = "csi.storage.k8s.io/"

// What other drivers and the OpenStack client call the parameters.
var (
	typeSynonyms     = []string{"volumeType", "volumeTypeID", "diskType", "storageType", "skuName", "storageAccountType", "storagePolicyName"}
	zoneSynonyms     = []string{"availabilityZone", "availabilityZones", "zone", "zones", "az"}
	metadataSynonyms = []string{"metadata", "volumeMetadata", "appendMetadata", "properties", "tags", "labels", "tagSpecification"}
)

var storageClass = parameterTable[createRequest]{on: "StorageClass", rows: slices.Concat([]parameterRow[createRequest]{
	{
		Parameter{Name: "type", Default: "the cloud's default", Meaning: "Name or id of the volume type. `ReadWriteMany` needs one with multiattach.", synonyms: typeSynonyms},
		storeText(func(o *createRequest) *string { return &o.volumeType }),
	},
	{
		Parameter{
			Name: "requireEncryption", Default: "false", Ours: true, synonyms: []string{"encryption", "encrypt", "luks"},
			Meaning: "If `true`, provisioning fails unless the volume is encrypted. The volume type provides the encryption. The source of a clone or a restore must be encrypted too.",
		},
		func(o *createRequest, _, value string) error {
			required, err := strconv.ParseBool(value)
			if err != nil {
				return invalidArgument("the parameter requireEncryption of a StorageClass is true or false, not %q", value)
			}
			if required {
				o.encryptedBy = "requireEncryption"
			}
			return nil
		},
	},
	{
		Parameter{Name: "encrypted", Default: "false", Ours: true, neverSuggested: true, Meaning: "Another name for `requireEncryption`, as in the classes of other clouds."},
		func(o *createRequest, _, value string) error {
			if !config.IsOff(value) {
				o.encryptedBy = "encrypted"
			}
			return nil
		},
	},
	{
		Parameter{Name: "availability", Default: "by topology", Meaning: "The availability zone of Cinder, also with `ignore-volume-az`.", synonyms: zoneSynonyms},
		storeText(func(o *createRequest) *string { return &o.zone }),
	},
	{
		Parameter{
			Name: sidecarPrefix + "fstype", Default: "ext4", Meaning: "The filesystem: ext3, ext4, xfs or btrfs.",
			synonyms: []string{"fsType", "fs", "filesystem", "filesystemType"},
		},
		nil,
	},
	{
		Parameter{
			Name: "mkfs-options", Default: "none", Meaning: "Arguments for mkfs, separated by spaces or commas: `-E stride=4,-O ^metadata_csum`. Upstream splits only at spaces. " +
				"For ext2, ext3 and ext4, all `-E` options are merged with `nodiscard`, unless one is `discard`.",
			synonyms: []string{"mkfs", "mkfsParams", "mkfsArgs", "formatOptions", "fsFormatOptions", "fsOptions"},
		},
		storeText(func(o *createRequest) *string { return &o.mkfsOptions }),
	},
	{
		Parameter{
			Name: "appendVolumeMetadata", Default: "none", synonyms: metadataSynonyms,
			Meaning: "A JSON object of strings: Cinder metadata for the volumes, in addition to the driver's own.",
		},
		func(o *createRequest, _, value string) error { return appendMetadata(o.metadata, value) },
	},
	{
		Parameter{
			Name: "sparseRestore", Default: "false", Ours: true,
			Meaning: "`true`: a full backup that is not in Ceph is restored [without writing its zeros](../how-to/back-up-volumes.md#sparse-restores). Do not set it for volumes on NFS.",
		},
		func(o *createRequest, _, value string) (err error) {
			if o.sparseRestore, err = strconv.ParseBool(value); err != nil {
				return invalidArgument("the parameter sparseRestore of a StorageClass is true or false, not %q", value)
			}
			return nil
		},
	},
	{
		Parameter{Name: "metadata/" + anyKey, Default: "none", Meaning: "Sets one key of the volumes' metadata.", Ours: true},
		func(o *createRequest, key, value string) error { o.metadata[key] = value; return nil },
	},
	{
		Parameter{
			Name: sidecarPrefix + "pv" + anyKey, Default: "none", neverSuggested: true,
			Meaning: "Set automatically: with `--extra-create-metadata`, external-provisioner adds the names of PVC and PersistentVolume. They become metadata of the volume.",
		},
		func(o *createRequest, key, value string) error {
			o.metadata[sidecarPrefix+"pv"+key] = value
			return nil
		},
	},
	{Parameter{Name: "fsType", Meaning: "Read by external-provisioner: the deprecated name of `csi.storage.k8s.io/fstype`.", neverSuggested: true}, nil},
}, deprecatedSecrets("Provisioner", "ControllerPublish", "NodeStage", "NodePublish"))}

// deprecatedSecrets returns the rows of the old parameters that name a Secret. external-provisioner
// reads them and passes them on (pkg/controller/controller.go).
func deprecatedSecrets(uses ...string) []parameterRow[createRequest] {
	var rows []parameterRow[createRequest]
	for _, use := range uses {
		for _, part := range []string{"Name", "Namespace"} {
			rows = append(rows, parameterRow[createRequest]{Parameter: Parameter{
				Name: "csi" + use + "Secret" + part, Meaning: "Read by external-provisioner: a deprecated way to name a Secret.", neverSuggested: true,
			}})
		}
	}
	return rows
}

var snapshotClass = parameterTable[copyRequest]{on: "VolumeSnapshotClass", rows: []parameterRow[copyRequest]{
	{
		Parameter{
			Name: "type", Default: "snapshot", synonyms: []string{"snapshotType", "backup"},
			Meaning: "`snapshot`, or `backup`: a copy outside the storage backend, created through a temporary snapshot.",
		},
		func(o *copyRequest, _, value string) error {
			if value != "" && value != "snapshot" && value != "backup" {
				return invalidArgument("the parameter type of a VolumeSnapshotClass is snapshot or backup, not %q", value)
			}
			o.isBackup = value == "backup"
			return nil
		},
	},
	{
		Parameter{Name: "availability", Default: "that of the volume", Meaning: "The availability zone of a backup.", synonyms: zoneSynonyms},
		storeText(func(o *copyRequest) *string { return &o.zone }),
	},
	{
		Parameter{
			Name: "incremental", Default: "false", synonyms: []string{"incrementalBackup"},
			Meaning: "`true`: a backup holds what has changed since the volume's latest backup; the first is a full one. A backup that others depend on cannot be deleted before them. On Ceph, all backups are full ones.",
		},
		func(o *copyRequest, _, value string) (err error) {
			if o.incremental, err = strconv.ParseBool(cmp.Or(value, "false")); err != nil {
				return invalidArgument("the parameter incremental of a VolumeSnapshotClass is true or false, not %q", value)
			}
			return nil
		},
	},
	{
		Parameter{
			Name: "temporaryVolume", Default: "false", Ours: true,
			Meaning: "`true`: backups are created from a [temporary volume](../how-to/back-up-volumes.md#outages-of-the-backup-service) outside Ceph too, if the quota allows. They are then full ones.",
		},
		func(o *copyRequest, _, value string) (err error) {
			if o.temporaryVolume, err = strconv.ParseBool(value); err != nil {
				return invalidArgument("the parameter temporaryVolume of a VolumeSnapshotClass is true or false, not %q", value)
			}
			return nil
		},
	},
	{
		Parameter{
			Name: "maxIncrementalBackups", Default: strconv.Itoa(defaultMaxIncrementals), Ours: true,
			Meaning: "With `incremental`: after this many incremental backups, the next one is a full backup, so that older backups can expire.",
		},
		func(o *copyRequest, _, value string) (err error) {
			if o.maxIncrementals, err = strconv.Atoi(value); err != nil || o.maxIncrementals < 1 {
				return invalidArgument("the parameter maxIncrementalBackups of a VolumeSnapshotClass is a number from 1, not %q", value)
			}
			return nil
		},
	},
	{
		Parameter{
			Name: "appendVolumeMetadata", Default: "none", synonyms: append([]string{"appendSnapshotMetadata"}, metadataSynonyms...),
			Meaning: "A JSON object of strings: Cinder metadata for the snapshots and backups, in addition to the driver's own.",
		},
		func(o *copyRequest, _, value string) error { return appendMetadata(o.metadata, value) },
	},
	{Parameter{Name: "force-create", Meaning: "Accepted and ignored: snapshots of in-use volumes are always forced. The upstream driver needs `true` for them.", synonyms: []string{"force"}}, nil},
	{Parameter{Name: "backup-max-duration-seconds-per-gb", Meaning: "Accepted and ignored: no request waits for a backup."}, nil},
	{
		Parameter{
			Name: sidecarPrefix + "volumesnapshot" + anyKey, Default: "none", neverSuggested: true,
			Meaning: "Set automatically: with `--extra-create-metadata`, external-snapshotter adds the names of the VolumeSnapshot and its content. They become metadata of the snapshot.",
		},
		func(o *copyRequest, key, value string) error {
			o.metadata[sidecarPrefix+"volumesnapshot"+key] = value
			return nil
		},
	},
}}

var groupSnapshotClass = parameterTable[groupRequest]{on: "VolumeGroupSnapshotClass", rows: []parameterRow[groupRequest]{
	{
		Parameter{Name: "groupType", Meaning: "Required: the Cinder group type.", Ours: true, synonyms: []string{"type", "group", "volumeGroupType"}},
		storeText(func(o *groupRequest) *string { return &o.groupType }),
	},
	{
		Parameter{
			Name: "consistency", Default: "none", Ours: true, synonyms: []string{"consistent", "writeOrder", "frozen", "quiesced"},
			Meaning: "[Whether the storage backend or the application keeps the volumes consistent](volumes.md#group-snapshots): `backend` or `application`. Required if several of the volumes are attached.",
		},
		func(o *groupRequest, _, value string) error {
			if value != "backend" && value != "application" {
				return invalidArgument("the parameter consistency of a VolumeGroupSnapshotClass is backend or application, not %q", value)
			}
			o.consistent = true
			return nil
		},
	},
	{
		Parameter{
			Name: sidecarPrefix + "volumegroupsnapshotcontent/name", Default: "none", Ours: true, neverSuggested: true,
			Meaning: "Set automatically: with `--extra-create-metadata`, external-snapshotter adds it. Events are recorded on this object.",
		},
		storeText(func(o *groupRequest) *string { return &o.content }),
	},
}}

var attributesClass = parameterTable[modifyRequest]{on: "VolumeAttributesClass", rows: []parameterRow[modifyRequest]{
	{
		Parameter{Name: "type", Default: "unchanged", Meaning: "Changes the volume type (retype).", Ours: true, synonyms: typeSynonyms},
		func(o *modifyRequest, _, value string) error {
			if o.volumeType = value; value == "" {
				return invalidArgument("the parameter type of a VolumeAttributesClass is empty")
			}
			return nil
		},
	},
	{
		Parameter{
			Name: "migrationPolicy", Default: "never", Ours: true, synonyms: []string{"retypePolicy", "migrate", "migration"},
			Meaning: "`on-demand` lets Cinder move the volume to another backend for a new type.",
		},
		func(o *modifyRequest, _, value string) error {
			if value != "never" && value != "on-demand" {
				return invalidArgument("the parameter migrationPolicy of a VolumeAttributesClass is never or on-demand, not %q", value)
			}
			o.migrate = value == "on-demand"
			return nil
		},
	},
	{
		Parameter{
			Name: "metadata/" + anyKey, Default: "unchanged", Meaning: "Sets a key of the volume's metadata.", Ours: true,
			synonyms: append([]string{"appendVolumeMetadata"}, metadataSynonyms...),
		},
		func(o *modifyRequest, key, value string) error {
			if key == block.MetadataCluster || key == block.MetadataClusterID || key == block.MetadataHandedOverTo {
				return invalidArgument("the metadata key %s marks the cluster that owns a volume and cannot be changed", key)
			}
			o.metadata[key] = value
			return checkMetadata(key, value)
		},
	},
}}

// annotationPrefix marks the annotations of a claim that are meant for this driver.
const annotationPrefix = block.DriverName + "/"

var claimAnnotations = parameterTable[claimSettings]{on: "PersistentVolumeClaim (annotation)", rows: []parameterRow[claimSettings]{
	{
		Parameter{
			Name: annotationPrefix + "affinity", Default: "none", synonyms: []string{"sameHost"},
			Meaning: "Comma-separated names or IDs of volumes: the new volume is placed on the same storage host. Read with `--pvc-annotations`.",
		},
		storeText(func(o *claimSettings) *string { return &o.sameHost }),
	},
	{
		Parameter{
			Name: annotationPrefix + "anti-affinity", Default: "none", synonyms: []string{"differentHost"},
			Meaning: "Likewise, but the new volume is placed on a different storage host.",
		},
		storeText(func(o *claimSettings) *string { return &o.differentHost }),
	},
	consentRow(allowInexact, "`true`: a backup is restored even if [its data may be wrong](../how-to/back-up-volumes.md#when-a-restore-is-refused)."),
	consentRow(allowUnencrypted, "`true`: a backup that [shows no encryption](../how-to/back-up-volumes.md#encrypted-volumes) is restored with an encrypting StorageClass."),
}}

func consentRow(annotation consent, meaning string) parameterRow[claimSettings] {
	return parameterRow[claimSettings]{
		Parameter{Name: string(annotation), Default: "false", Ours: true, Meaning: meaning},
		func(o *claimSettings, _, value string) error {
			if given, _ := strconv.ParseBool(value); given {
				o.consents = append(o.consents, annotation)
			}
			return nil
		},
	}
}
