#!/bin/sh
# Routes every possible pod CIDR to its first address, on the link. ptp gives that address to
# the node with the pod CIDR, so ARP and neighbor discovery find the node.
# The script adds what is missing, and fails with a message if other nodes cannot find this one.
set -eu
status=0

problem() {
  echo "underlay: $*" >&2
  status=1
}

find_interface() {
  for subnet in $subnets; do
    ip -o address show up to "$subnet" | while read -r _ name _; do
      case $(ip -o link show dev "$name") in
        *NOARP* | *LOOPBACK*) ;;
        *) echo "$name" ;;
      esac
    done
  done | head -n 1
}

# An address is a list of numbers: four of 8 bits, or eight of 16.
print_routes() {
  awk -v numbers="$numbers" -v size="$size" -v count="$count" -v rest="dev $interface onlink $marks" '
    function address(offset,  i, text) {
      for (i = 1; i <= n; i++) {
        text = text sprintf(n == 4 ? ".%d" : ":%x", part[i] + (i == n ? offset : 0))
      }
      return substr(text, 2)
    }
    BEGIN {
      n = split(numbers, part, " ")
      bits = n == 4 ? 8 : 16
      last = int((size - 1) / bits) + 1
      while (count-- > 0) {
        print "route replace " address(0) "/" size " via " address(1) " " rest
        part[last] += 2 ^ (last * bits - size)
        for (i = last; part[i] >= 2 ^ bits; i--) {
          part[i] = 0
          part[i - 1]++
        }
      }
    }'
}

# The kernel refuses the route to the node's own gateway once the node has a pod.
has_routes() {
  want=$count
  [ -z "$gateway" ] || want=$((count - 1))
  [ "$(ip "-$family" route show root "$cluster" dev "$interface" $marks | grep -cvF "via $gateway ")" -ge "$want" ]
}

add_routes() {
  refusals=$(print_routes | ip "-$family" -force -batch - 2>&1) || true
  has_routes || problem "cannot add the routes for $cluster: $(echo "$refusals" | head -n 1)"
}

# set_option TABLE NAME VALUE
set_option() {
  file=/proc/sys/net/ipv$family/$1/$interface/$2
  [ "$(cat "$file")" = "$3" ] || echo "$3" >"$file"
}

check_arp() {
  ignore=$(sort -n /proc/sys/net/ipv4/conf/all/arp_ignore "/proc/sys/net/ipv4/conf/$interface/arp_ignore" | tail -n 1)
  case $ignore in
    1 | 2 | 8) problem "arp_ignore is $ignore, so other nodes cannot find this node's pods: set strictARP to false in kube-proxy," \
      "then run: sysctl -w net/ipv4/conf/all/arp_ignore=0 net/ipv4/conf/$interface/arp_ignore=0" ;;
  esac
}

# Unlike ARP, neighbor discovery does not answer for the address of another interface.
answer_solicitations() {
  set_option conf proxy_ndp 1
  set_option neigh proxy_delay 0
  [ -z "$gateway" ] || ip -6 neighbor replace proxy "$gateway" dev "$interface"
}

check_size() {
  digits='[0-9.]*'
  [ "$family" = 4 ] || digits='[0-9a-f:]*'
  actual=$(sed -n "s|.*\"subnet\": \"$digits/\([0-9]*\)\".*|\1|p" /etc/cni/net.d/10-containerd-net.conflist 2>/dev/null) || true
  if [ -n "$actual" ] && [ "$actual" != "$size" ]; then
    problem "the node's pod CIDR is a /$actual, and the routes are for /$size: run underlay node-config with --node-cidr-mask-size-ipv$family $actual"
  fi
}

configure() {
  interface=$(find_interface)
  if [ -z "$interface" ]; then
    problem "no interface is up with an address in $subnets: on-link routes need all nodes on that network"
    return
  fi
  gateway=$(ip -o address show to "$cluster" | awk -F '[ /]+' 'NR == 1 { print $4 }')
  has_routes || add_routes
  # A pod CIDR can move to another server. The defaults keep the former MAC address for up to 53 s, these for 12 s.
  set_option neigh base_reachable_time_ms 5000
  set_option neigh delay_first_probe_time 1
  check_size
  if [ "$family" = 4 ]; then
    check_arp
  else
    answer_solicitations
  fi
}

# systemd-networkd removes foreign routes, except those of the protocol "kernel".
marks='proto kernel metric 500'
<%range .OnLink%>
family=<%.Version%>
subnets='<%join .Subnets " "%>'
cluster=<%.Pods.CIDR%>
numbers='<%.Numbers%>'
size=<%.Size%>
count=<%.Count%>
configure
<%end%>
exit $status
