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

# booted NODE waits until cloud-init has applied the user data. Its exit code 2 means warnings.
booted() {
  tries=60
  until "$1" true; do
    tries=$((tries - 1))
    [ $tries -gt 0 ] || exit 1
    sleep 10
  done
  "$1" 'sudo cloud-init status --wait >/dev/null || [ $? = 2 ] || sudo cloud-init status --long'
}

# A step that has failed can run again: each part is skipped if it has succeeded before.
init() {
  booted control_plane
  if ! control_plane test -e kubeadm.done; then
    version=$(control_plane kubeadm version -o short)
    printenv CONFIG | sed "s/: INSTALLED/: $version/" | control_plane 'cat >kubeadm.yaml'
    control_plane 'sudo kubeadm init --config kubeadm.yaml --skip-token-print && touch kubeadm.done'
  fi
  admin=$(control_plane sudo cat /etc/kubernetes/admin.conf)
  printf '%s\n' "$admin" | sed "s|server: .*|server: https://$API:6443|" >kubeconfig
  id=$(kubectl --kubeconfig kubeconfig get namespace kube-system -o 'jsonpath={.metadata.uid}')
  echo "$id" >cluster-id
}

join() {
  booted worker
  if ! worker test -e kubeadm.done; then
    command=$(control_plane sudo kubeadm token create --ttl 30m --print-join-command)
    printf '%s\n' "$command" | worker 'sudo sh -s && touch kubeadm.done'
  fi
}

# With the kubeconfig, underlay refuses while the cluster still runs. Volumes stay unless DELETE_VOLUMES is yes.
cleanup() {
  [ -e cluster-id ] || return 0
  set -- --cloud-config cloud.conf --cluster-id "$(cat cluster-id)" --yes
  if [ "${DELETE_VOLUMES:-}" = yes ]; then
    set -- "$@" --volume-cluster "$NAME" --delete-volumes
  fi
  KUBECONFIG=kubeconfig underlay cleanup "$@"
  rm -f cluster-id kubeconfig known_hosts
}

case $1 in
init | join | cleanup) "$1" ;;
*) exit 2 ;;
esac
