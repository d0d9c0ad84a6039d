# Usage: stock.sh FOLDER. Installs a Debian 13 without containerd and without a firewall, as cloud images are.
# The packages that the example asks Debian for are in apt's cache, so that their installation needs no network.
set -eu
[ ! -d "$1" ] || exit 0
mkdir -p "$(dirname "$1")"
work=$(mktemp -d "$1.XXXXXX")
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"
mmdebstrap --quiet --variant=minbase --keyring=/usr/share/keyrings/debian-archive-keyring.gpg --dpkgopt=force-unsafe-io \
  --include=iproute2,procps,busybox --skip=cleanup/apt --aptopt='Acquire::Retries "0"' \
  --customize-hook='chroot "$1" apt-get -qq -y --download-only --no-install-recommends install ca-certificates containerd curl nftables iptables' \
  trixie "$work/root" http://deb.debian.org/debian
mv -T "$work/root" "$1"
