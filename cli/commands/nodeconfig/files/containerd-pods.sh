#!/bin/sh
# Adds conf_template to containerd's configuration, and changes no other setting.
#
# An imported file cannot do that: in containerd 1.7 it replaces all settings of the CRI
# plugin. Which file and which table count depends on the versions of containerd and of each
# file. So this script tries them in turn, and `containerd config dump` judges each edit.
set -eu
PATH=$PATH:/opt/bin

config=${CONTAINERD_CONFIG:-/etc/containerd/config.toml}
vendor_config=/usr/share/containerd/config.toml
template=/etc/containerd/pods.conflist.template
original=/etc/underlay/containerd.original
draft=/etc/underlay/containerd.draft
on_trial=''

fail() {
  echo "underlay: $*" >&2
  exit 1
}

dump() {
  containerd --config "$config" config dump
}

# value KEY DUMP prints a string, or the strings of an array, one a line.
value() {
  printf '%s\n' "$2" | sed -n "s/^ *$1 = //p" | tr -d "[]\"'" | tr , '\n' | sed 's/^ //'
}

# others DUMP prints all that must stay. containerd 1.7 lists imports in a random order.
others() {
  printf '%s\n' "$1" | grep -vE '^ *(conf_template|imports) = '
}

undo() {
  [ -z "$on_trial" ] || mv -f "$original" "$on_trial"
  on_trial=''
}

# try FILE PLUGIN keeps an edit only if it sets the template and nothing else.
try() {
  cp -p "$1" "$draft" || return 1
  awk -v plugin="$2" -v template="$template" -f /etc/underlay/containerd-pods.awk "$1" >"$draft" || return 1
  rm -f "$original"
  cp -pP "$1" "$original" || return 1
  on_trial=$1
  mv -f "$draft" "$1"
  after=$(dump 2>/dev/null) || after=''
  if [ "$(value conf_template "$after")" != "$template" ] || [ "$(others "$after")" != "$(others "$before")" ]; then
    undo
    return 1
  fi
  on_trial=''
  echo "underlay: added conf_template to $1; $original has the file as it was"
}

trap 'undo; rm -f "$draft"' EXIT
trap 'exit 1' HUP INT TERM

if [ ! -e "$config" ] && [ -e "$vendor_config" ]; then
  cp "$vendor_config" "$config"
elif [ ! -e "$config" ]; then
  echo 'version = 2' >"$config"
fi
before=$(dump) || fail "containerd cannot read $config"

current=$(value conf_template "$before")
if [ -n "$current" ] && [ "$current" != "$template" ]; then
  fail "containerd has another conf_template, $current: remove that line to use $template"
fi

# /etc/tmpfiles.d/pods.conf knows only the default folder.
conf_dir=$(value conf_dir "$before")
if [ "${conf_dir:-/etc/cni/net.d}" != /etc/cni/net.d ]; then
  echo "r! \"$conf_dir/10-containerd-net.conflist\"" >/etc/tmpfiles.d/pods-conf-dir.conf
fi

[ "$current" != "$template" ] || exit 0

# Imports may be patterns, and relative to the configuration.
cd "$(dirname "$config")"
IFS='
'
for file in "$config" $(value imports "$before"); do
  [ -f "$file" ] || continue
  for plugin in io.containerd.grpc.v1.cri io.containerd.cri.v1.runtime cri; do
    if try "$file" "$plugin"; then
      exit 0
    fi
  done
done
fail "$config is unchanged: add conf_template = \"$template\" to its cni table yourself"
