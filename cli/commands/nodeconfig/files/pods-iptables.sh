#!/bin/sh
# Loads the rules of /etc/nftables.d/pods.nft on a node that has iptables and no nft. With "stop" it removes them.
set -eu
action=${1:-start}

rules() {
  printf '%s\n' '*nat' ':UNDERLAY-PODS - [0:0]' "-A UNDERLAY-PODS -d $pods -j RETURN"
  for subnet in $subnets; do
    for protocol in tcp udp; do
      echo "-A UNDERLAY-PODS -d $subnet -p $protocol --dport 53 -j MASQUERADE"
    done
    echo "-A UNDERLAY-PODS -d $subnet -j RETURN"
  done
  printf '%s\n' '-A UNDERLAY-PODS -j MASQUERADE' COMMIT
}

# jump OPTION checks, adds or deletes the rule that leads to the chain.
jump() {
  "$iptables" -w -t nat "$1" POSTROUTING -s "$pods" -j UNDERLAY-PODS
}

apply() {
  if ! command -v "$iptables" >/dev/null; then
    echo "underlay: pods have no way out, because the node has neither nft nor $iptables: install the package nftables" >&2
    exit 1
  fi
  if [ "$action" = stop ]; then
    jump -D
  else
    rules | "$iptables-restore" -w --noflush
    jump -C 2>/dev/null || jump -A
  fi
}
<%range .Families%>
iptables=<%.Name%>tables
pods=<%.Pods%>
subnets='<%join .Nodes " "%>'
apply
<%end -%>
