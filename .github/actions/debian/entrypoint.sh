#!/usr/bin/env bash
# Does for the container what systemd and udev do for a host, and then runs its arguments.
set -euo pipefail

# A cgroup can delegate controllers only while it has no processes. These two are the only ones so far.
mkdir /sys/fs/cgroup/tests
for pid in 1 $$; do echo "$pid" >/sys/fs/cgroup/tests/cgroup.procs; done
read -ra controllers </sys/fs/cgroup/cgroup.controllers
echo "${controllers[@]/#/+}" >/sys/fs/cgroup/cgroup.subtree_control

mount --make-rshared /
chmod 1777 /tmp /var/tmp

# Loop devices that the kernel adds later do not appear in a container's /dev.
for number in {0..255}; do [ -e "/dev/loop$number" ] || mknod "/dev/loop$number" b 7 "$number"; done

# git rejects a repository that another user owns.
cp -R /checkout/. .
exec "$@"
