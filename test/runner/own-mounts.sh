#!/bin/sh
# Runs a command in a new mount namespace. Jobs must neither see nor pin each other's mounts, which include the names of
# network namespaces. For the btrfs driver, temporary files and labs go to a loop file that disappears with the job.
exec unshare --mount sh -ec '
  mount --mkdir -t tmpfs netns /run/netns
  if [ "$TSSWARM_TEST_STORAGE_DRIVER" = btrfs ]; then
    disk=$(mktemp)
    truncate -s 20G "$disk"
    mkfs.btrfs -q -m single "$disk" >/dev/null
    mount -o loop,nobarrier,nodiscard "$disk" /var/tmp
    rm "$disk"
    chmod 1777 /var/tmp
    mkdir -p /var/tmp/labs /var/tmp/lib/upper/tsswarm-lab /var/tmp/lib/work
    # The mount point must be our own: a lab of another job removes the real one, which would detach the mount.
    mount -t overlay -o lowerdir=/var/lib,upperdir=/var/tmp/lib/upper,workdir=/var/tmp/lib/work lib /var/lib
    mount --bind /var/tmp/labs /var/lib/tsswarm-lab
    export TMPDIR=/var/tmp
  fi
  exec "$@"' sh "$@"
