#!/bin/sh
# A Node that registers again gets new pod CIDRs, but containerd renders the CNI template only
# if there is no CNI configuration. This script reads the Node and corrects the rendered file.
# It never removes the file: without one, containerd can neither start nor stop pods.
set -u
PATH=$PATH:/opt/bin
work=$RUNTIME_DIRECTORY

# containerd-pods.sh records a conf_dir that is not the default.
file=$(sed -n 's/^r! "\(.*\)"$/\1/p' /etc/tmpfiles.d/pods-conf-dir.conf 2>/dev/null)
[ -e "$file" ] || file=/etc/cni/net.d/10-containerd-net.conflist
[ -e "$file" ] || exit 0
if ! command -v curl >/dev/null; then
  echo "underlay: cannot compare $file with the node's pod CIDRs: install curl" >&2
  exit 0
fi

setting() {
  sed -n "s/^[ -]*$1: *//p" "$KUBECONFIG" | head -n 1 | tr -d "\"'\r"
}

# pem KEY prints the name of a file with a certificate or key, which the kubeconfig names or embeds.
pem() {
  setting "$1-data" | base64 -d >"$work/$1"
  if [ -s "$work/$1" ]; then echo "$work/$1"; else setting "$1"; fi
}

# api PATH [OPTION...] calls the API server as the kubelet. For curl's own user agent, the JSON would be indented.
api() {
  url=$(setting server | sed 's|/$||')$1
  shift
  curl -q -fsSgN -A pods-cidr --connect-timeout 3 --max-time 40 --cacert "$(pem certificate-authority)" \
    --cert "$(pem client-certificate)" --key "$(pem client-key)" "$@" "$url"
}

# watch_node prints the Node, once it exists, and each change of it for 30 seconds.
watch_node() {
  cd "$(dirname "$KUBECONFIG")" && [ -e "$KUBECONFIG" ] || return
  name=$(api /apis/authentication.k8s.io/v1/selfsubjectreviews -H 'Content-Type: application/json' -d '{}' |
    sed -n 's/.*"username":"system:node:\([^"]*\)".*/\1/p')
  [ -z "$name" ] || api "/api/v1/nodes?watch=true&timeoutSeconds=30&fieldSelector=metadata.name%3D$name"
}

# update CIDRS replaces the lists that the template fills in. Edited lists stay as they are.
update() {
  old=$(grep -so '"subnet": *"[^"]*"' "$file" | cut -d '"' -f 4 | xargs)
  [ -n "$old" ] && [ "$old" != "$1" ] || return 0
  ranges='' routes='' comma=''
  for cidr in $1; do
    case $cidr in *:*) default=::/0 ;; *) default=0.0.0.0/0 ;; esac
    ranges="$ranges$comma[{\"subnet\": \"$cidr\"}]"
    routes="$routes$comma{\"dst\": \"$default\"}"
    comma=', '
  done
  rendered_ranges='"ranges": \[(\[\{"subnet": "[^"]*"\}\](, )?)+\]'
  rendered_routes='"routes": \[(\{"dst": "[0.:]*/0"\}(, )?)+\]'
  if [ "$(grep -cE "$rendered_ranges" "$file")" != 1 ]; then
    echo "underlay: the node has $1, but the edited $file has $old: remove it, and restart the kubelet"
    return
  fi
  # sed renames a new file into place, and containerd loads it.
  sed -i -E -e "s#$rendered_ranges#\"ranges\": [$ranges]#" -e "s#$rendered_routes#\"routes\": [$routes]#" "$file" &&
    echo "underlay: new pods get addresses in $1. Delete the pods that still have one in $old"
}

# follow succeeds if the last event that it reads is a Node with pod CIDRs.
follow() {
  status=1
  while read -r event; do
    status=1
    case $event in '{"type":"DELETED"'*) continue ;; esac
    cidrs=$(printf '%s\n' "$event" | sed -n 's|.*"podCIDRs":\[\([0-9a-f.:/",]*\)\].*|\1|p' | tr -d '"' | tr , ' ')
    [ -n "$cidrs" ] && update "$cidrs" && status=0
  done
  return $status
}

# The first tries are quick, because the kubelet of a joining node gets its certificate within seconds.
for try in $(seq 160); do
  watch_node 2>"$work/errors" | follow && exit 0
  if [ "$try" -le 40 ]; then sleep 0.5; else sleep 5; fi
done
echo "underlay: cannot read the node's pod CIDRs with $KUBECONFIG. $(tail -n 1 "$work/errors")" >&2
exit 1
