#!/bin/sh
# The steps that no provider has: sh cluster.sh init|join|cleanup. The .tf files set the variables.
# kubeadm runs over SSH, so the user data, which pods can read, has no token.
set -eu
umask 077

# Host keys are remembered by the server's ID, because addresses are used again.
options='-o BatchMode=yes -o ConnectTimeout=30 -o StrictHostKeyChecking=accept-new -o UserKnownHostsFile=known_hosts'

control_plane() {
  ssh $options -o HostKeyAlias="$API_ID" -i "$SSH_KEY" "$SSH_USER@$API" "$@"
}

worker() {
  jump="ssh $options -o HostKeyAlias=$API_ID -i '$SSH_KEY' -W %h:%p $SSH_USER@$API"
  ssh $options -o HostKeyAlias="$WORKER_ID" -i "$SSH_KEY" -o ProxyCommand="$jump" "$SSH_USER@$WORKER" "$@"
}

# booted NODE waits until cloud-init has applied the user data. Its exit code 2 means warnings. What pods-check has found
# is judged later: it may be mended by now.
booted() {
  tries=60
  until "$1" true; do
    tries=$((tries - 1))
    [ $tries -gt 0 ] || exit 1
    sleep 10
  done
  "$1" 'sudo cloud-init status --wait >/dev/null || [ $? = 2 ] || systemctl -q is-failed pods-check || sudo cloud-init status --long'
}

# prepare NODE installs what the image lacks. It fails with a sentence if the node's pods would be cut off.
prepare() {
  booted "$1"
  "$1" "sudo sh -s '$REPOSITORY'" <install.sh
  "$1" 'test ! -e /etc/underlay/pods-check.sh || sudo sh /etc/underlay/pods-check.sh'
  if [ "$ON_LINK" = true ] && ! "$1" test -e /etc/underlay/pods-on-link.sh; then
    echo 'on_link is true, and the server has no on-link routes. Make ./user-data with --on-link, and replace the server.' >&2
    exit 1
  fi
}

# A step that has failed can run again: each part is skipped if it has succeeded before.
init() {
  prepare control_plane
  if ! control_plane test -e kubeadm.done; then
    version=$(control_plane kubeadm version -o short)
    printenv CONFIG | sed "s/: INSTALLED/: $version/" | control_plane 'cat >kubeadm.yaml'
    control_plane 'sudo kubeadm init --config kubeadm.yaml --skip-token-print && touch kubeadm.done'
  fi
  admin=$(control_plane sudo cat /etc/kubernetes/admin.conf)
  printf '%s\n' "$admin" | sed "s|server: .*|server: https://$API:6443|" >kubeconfig
  id=$(kubectl --kubeconfig kubeconfig get namespace kube-system -o 'jsonpath={.metadata.uid}')
  # The cluster of a replaced control plane has left its objects in the project.
  if [ -s cluster-id ] && [ "$(cat cluster-id)" != "$id" ]; then
    touch former-cluster-ids
    cat cluster-id former-cluster-ids >former-cluster-ids.new
    mv former-cluster-ids.new former-cluster-ids
  fi
  echo "$id" >cluster-id
}

join() {
  prepare worker
  if ! worker test -e kubeadm.done; then
    command=$(control_plane sudo kubeadm token create --ttl 30m --print-join-command)
    printf '%s\n' "$command" | worker 'sudo sh -s && touch kubeadm.done'
  fi
}

# With the kubeconfig, underlay refuses while the cluster still runs.
remove() {
  KUBECONFIG=kubeconfig underlay cleanup --cloud-config cloud.conf --yes --cluster-id "$@"
}

# Volumes stay unless DELETE_VOLUMES is yes, and backups unless DELETE_BACKUPS is yes. Those without a cluster ID are
# selected by NAME, and underlay keeps them if it sees a second cluster that may have that name.
cleanup() {
  set --
  [ "${DELETE_VOLUMES:-}" != yes ] || set -- --delete-volumes
  [ "${DELETE_BACKUPS:-}" != yes ] || set -- "$@" --delete-backups
  # The newest cluster goes first: a load balancer that was handed over to it may need what an earlier one made.
  for id in $(cat cluster-id former-cluster-ids 2>/dev/null); do
    remove "$id"
    if [ $# -gt 0 ]; then
      # Exit code 2: some data stay, as the output says. They do not hold the network.
      remove "$id" "$@" || [ $? = 2 ]
      [ -z "${NAME:-}" ] || remove "$id" --volume-cluster "$NAME" "$@" || [ $? = 2 ]
    fi
    # These commands use your own login, because cloud.conf and its credential are destroyed.
    [ "${DELETE_VOLUMES:-}" = yes ] || echo "Volumes stay. To delete them later: underlay cleanup --cluster-id $id --delete-volumes"
    [ "${DELETE_BACKUPS:-}" = yes ] || echo "Backups stay. To delete them later: underlay cleanup --cluster-id $id --delete-backups"
  done
  rm -f former-cluster-ids cluster-id kubeconfig known_hosts
}

case $1 in
init | join | cleanup) "$1" ;;
*) exit 2 ;;
esac
