#!/bin/sh
# Prints a sentence for each thing that would cut off the node's pods, and then fails. It changes nothing.
set -u
PATH=$PATH:/opt/bin
status=0

problem() {
  echo "underlay: $*" >&2
  status=1
}

has() {
  command -v "$1" >/dev/null
}

check_masquerade() {
  if has nft && nft list table "$family" pods >/dev/null 2>&1; then
    return
  elif has "${family}tables" && "${family}tables" -w -t nat -S POSTROUTING 2>/dev/null | grep -q UNDERLAY-PODS; then
    return
  elif has nft || has "${family}tables"; then
    problem "pods have no way out, because the rules that masquerade $pods are not loaded: see journalctl -u pods-masquerade"
  else
    problem "pods have no way out, because the node has neither nft nor ${family}tables: install the package nftables"
  fi
}

check_forwarding() {
  [ "$(cat "/proc/sys/$(echo "$forwarding" | tr . /)")" = 0 ] || return
  files=$(grep -lsE "^ *$forwarding *= *0" /etc/sysctl.conf /etc/sysctl.d/*.conf /usr/lib/sysctl.d/*.conf | xargs)
  problem "pods reach nothing, because $forwarding is 0: remove that setting from ${files:-whatever makes it}, and run sysctl --system"
}

# A firewall that names the pods or their interfaces has been told of them.
check_firewall() {
  rules=$(
    "${family}tables" -w -S 2>/dev/null
    nft list table inet filter 2>/dev/null
  )
  echo "$rules" | grep -qE '^-P FORWARD DROP|hook forward .*policy drop' || return
  echo "$rules" | grep -qF -e "$pods" -e veth ||
    problem "pods reach nothing, because the firewall drops forwarded packets, as Docker and ufw make it: accept those from and to $pods"
}

# Packets for other pods must leave by an interface in the nodes' subnets, whose router has the routes.
check_route() {
  interfaces=$(for subnet in $subnets; do ip -o address show to "$subnet"; done | awk '{ print $2 }')
  [ -n "$interfaces" ] || return
  used=$(ip -o route get "${pods%/*}" 2>/dev/null | sed -n 's/.* dev \([^ ]*\).*/\1/p')
  echo "$interfaces" | grep -qxF "${used:-none}" ||
    problem "pods reach no other node, because the route to $pods does not lead into $subnets: add one through that subnet's router"
}

# value KEY prints a string of containerd's configuration, or the strings of an array, one a line.
value() {
  printf '%s\n' "$dump" | sed -n "s/^ *$1 = //p" | tr -d "[]\"' " | tr , '\n' | grep .
}

check_containerd() {
  config=$(systemctl show containerd.service -p Environment 2>/dev/null | sed -n 's/.*CONTAINERD_CONFIG=\([^ ]*\).*/\1/p')
  dump=$(containerd --config "${config:-/etc/containerd/config.toml}" config dump 2>/dev/null)
  if [ "$(value conf_template)" != /etc/containerd/pods.conflist.template ]; then
    problem "pods get no address, because containerd does not use the CNI template: see journalctl -u containerd -g underlay"
  fi
  for file in "$(value conf_dir || echo /etc/cni/net.d)"/*; do
    case $file in
      */10-containerd-net.conflist) ;;
      *.conf | *.conflist | *.json) problem "pods get addresses that no router knows, because $file replaces the CNI template: remove that file, and reboot" ;;
    esac
  done
}

check_plugins() {
  folders=$({ value bin_dir; value bin_dirs; } | xargs)
  for plugin in loopback ptp host-local portmap; do
    for folder in $folders; do
      [ ! -x "$folder/$plugin" ] || continue 2
    done
    problem "no pod starts, because the CNI plugin $plugin is not in $folders: install it, or change containerd's bin_dir"
  done
}

if ! has containerd; then
  echo "underlay: containerd is not installed yet. Afterwards run: systemctl restart pods-masquerade pods-check" >&2
  exit 0
fi
for program in ip awk; do
  has $program || problem "the scripts for pods need the program $program: install it, and reboot"
done
check_containerd
# The kubelet's package brings the plugins.
! has kubelet || check_plugins
<%range .Families%>
family=<%.Name%>
pods=<%.Pods%>
subnets='<%join .Nodes " "%>'
forwarding=<%if eq .Name "ip"%>net.ipv4.ip_forward<%else%>net.ipv6.conf.all.forwarding<%end%>
check_masquerade
check_forwarding
check_firewall
check_route
<%end%>
exit $status
