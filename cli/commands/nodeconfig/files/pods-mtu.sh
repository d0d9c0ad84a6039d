#!/bin/sh
# Writes the pods' MTU into the CNI template. pods-mtu.env has the rule.
set -eu
. /etc/underlay/pods-mtu.env

interface_mtus() {
  for subnet in $SUBNETS; do
    ip -o address show to "$subnet" | while read -r _ interface _; do
      ip -o link show dev "$interface" | sed -n '/NOARP\|LOOPBACK/!s/.* mtu \([0-9]*\) .*/\1/p'
    done
  done
}

mtu=$(interface_mtus | sort -n | head -n 1)
mtu=${mtu:-$MTU}

# An interface with Ethernet's default may never have been told the network's MTU.
if [ "$mtu" = 1500 ]; then
  LIMIT=true
fi
if [ "$LIMIT" = true ] && [ "$mtu" -gt "$MTU" ]; then
  mtu=$MTU
fi

sed -i "s/\"mtu\": [0-9]*/\"mtu\": $mtu/" /etc/containerd/pods.conflist.template
echo "underlay: the CNI template has an MTU of $mtu"
