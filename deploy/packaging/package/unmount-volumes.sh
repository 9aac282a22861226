#!/bin/sh
# Unmounts the volumes that have a size, which outlive the daemon. Running containers keep their own mounts.

findmnt --raw --noheadings --types btrfs --output SOURCE,TARGET |
  sed -En 's#^/dev/loop[^ ]+ (/var/lib/tsswarm/volumes/.+/(_data|pool))$#\1#p' |
  xargs --no-run-if-empty umount --lazy || true
