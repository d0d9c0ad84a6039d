package oci

import (
	"encoding/pem"
	"fmt"
	"maps"
	"os"
	"slices"

	"golang.org/x/crypto/x509roots/fallback/bundle"

	"underlay/internal/version"
)

// The programs that have an image, which has their name.
const (
	ControllerName = "openstack-cloud-controller-manager"
	DriverName     = "cinder-csi-plugin"
)

const (
	exampleHost = "registry.example.org"
	// ExampleRegistry is where the images are by the manifests and charts in the tree.
	ExampleRegistry = exampleHost + "/underlay"
	// ControllerRef is the name that the manifests ask for.
	ControllerRef = ExampleRegistry + "/" + ControllerName + ":" + version.Release
)

// AuthoritiesPath is where the images have their certificate authorities.
const AuthoritiesPath = "/etc/ssl/certs/ca-certificates.crt"

// DriverPrograms are what the node service runs, with the Debian packages that provide them.
var DriverPrograms = map[string]string{
	"blkid": "util-linux", "blockdev": "util-linux", "fsck": "util-linux", "mount": "mount", "umount": "mount",
	"fsck.ext2": "e2fsprogs", "fsck.ext3": "e2fsprogs", "fsck.ext4": "e2fsprogs", "resize2fs": "e2fsprogs",
	"mkfs.ext2": "e2fsprogs", "mkfs.ext3": "e2fsprogs", "mkfs.ext4": "e2fsprogs",
	"mkfs.xfs": "xfsprogs", "xfs_growfs": "xfsprogs", "mkfs.btrfs": "btrfs-progs", "btrfs": "btrfs-progs",
}

// Controller returns the image of the controller manager, which runs as user 65532.
func Controller(ref, binary, architecture string) Image {
	image := program(ControllerName, ref, binary, architecture)
	image.User = "65532:65532"
	return image
}

// program returns an image with a static binary and Mozilla's certificate authorities. It has Cmd and no Entrypoint,
// so that manifests whose args begin with the path of the program work, too.
func program(name, ref, binary, architecture string) Image {
	var authorities []byte
	for root := range bundle.Roots() {
		authorities = append(authorities, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate})...)
	}
	return Image{
		Ref: ref, Cmd: []string{"/bin/" + name}, Architecture: architecture,
		Files: []File{
			{Path: "/bin/" + name, Source: binary, Mode: 0o755},
			{Path: AuthoritiesPath, Content: authorities, Mode: 0o644},
		},
	}
}

// Trusting returns the image with more certificate authorities, given in PEM.
func (i Image) Trusting(authorities []byte) Image {
	i.Files = slices.Clone(i.Files)
	for at := range i.Files {
		if f := &i.Files[at]; f.Path == AuthoritiesPath {
			f.Content = slices.Concat(f.Content, authorities)
		}
	}
	return i
}

// systemFiles are taken as they are, by their path in the image. Trivy tells Debian by /etc/debian_version, and checks no
// package of a system that it cannot tell.
var systemFiles = map[string]string{
	"/etc/mke2fs.conf": "/etc/mke2fs.conf", "/etc/os-release": "/usr/lib/os-release", "/etc/debian_version": "/etc/debian_version",
}

// Driver returns the image of the CSI driver, with Debian's filesystem programs and their libraries. It records their
// packages where image scanners look, with their licences.
func (d *Debian) Driver(ref, binary string) (Image, error) {
	files := map[string]File{}
	for name, from := range DriverPrograms {
		source, found := d.packages.program(name)
		if !found {
			return Image{}, fmt.Errorf("the package %s has no program %s", from, name)
		}
		files["/usr/sbin/"+name] = File{Path: "/usr/sbin/" + name, Source: source, Mode: 0o755}
		if err := d.packages.addLibraries(files, source); err != nil {
			return Image{}, err
		}
	}
	for where, name := range systemFiles {
		if source, found := d.packages.find(name); found {
			files[where] = File{Path: where, Source: source, Mode: 0o644}
		}
	}
	image := program(DriverName, ref, binary, d.architecture)
	image.Files = slices.AppendSeq(image.Files, maps.Values(files))
	// The node service mounts the config drive there, and manifests for the other driver bring no volume for it.
	image.Files = append(image.Files, File{Path: "/tmp", Mode: os.ModeDir | os.ModeSticky | 0o777})
	records, err := d.records(image.Files)
	image.Files = append(image.Files, records...)
	return image, err
}
