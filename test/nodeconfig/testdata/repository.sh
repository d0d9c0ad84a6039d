# Usage: repository.sh FOLDER. Writes a signed, flat repository with the layout, the package names and the dependencies
# of Kubernetes' own. The CNI plugins are real, and the other programs print their names.
set -eu
mkdir -p "$1"
cd "$1"
GNUPGHOME=$(mktemp -d)
export GNUPGHOME
trap 'gpgconf --kill all; rm -rf "$GNUPGHOME" ./*.files' EXIT

# package NAME DEPENDS packs the folder NAME.files.
package() {
  mkdir -p "$1.files/DEBIAN"
  printf 'Package: %s\nVersion: 1.37.0-1.1\nArchitecture: all\nMaintainer: lab\nDescription: %s\nDepends: %s\n' "$1" "$1" "$2" >"$1.files/DEBIAN/control"
  dpkg-deb -Znone --build "$1.files" "$1.deb" >/dev/null
  printf '%s\nFilename: %s.deb\nSize: %s\nSHA256: %s\n\n' "$(dpkg-deb --field "$1.deb")" "$1" "$(stat -c %s "$1.deb")" "$(sha256sum <"$1.deb" | cut -d' ' -f1)" >>Packages
}

for program in kubelet kubeadm; do
  printf '#!/bin/sh\necho %s\n' $program | install -D /dev/stdin $program.files/usr/bin/$program
done
install -D -t kubernetes-cni.files/opt/cni/bin /usr/lib/cni/loopback /usr/lib/cni/ptp /usr/lib/cni/host-local /usr/lib/cni/portmap
package kubernetes-cni libc6
package kubelet 'iptables, kubernetes-cni, mount, util-linux'
package kubeadm libc6

printf 'Date: %s\nSHA256:\n %s %s Packages\n' "$(date -Ru)" "$(sha256sum <Packages | cut -d' ' -f1)" "$(stat -c %s Packages)" >Release
gpg --quiet --batch --passphrase '' --quick-generate-key lab@example.org ed25519 sign
gpg --quiet --armor --export >Release.key
gpg --quiet --clearsign --output InRelease Release
