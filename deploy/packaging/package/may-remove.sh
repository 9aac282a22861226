#!/bin/sh
# Exits with 1 and an explanation if uninstalling would leave containers running unmanaged. A stopped daemon skips the check.

case $(systemctl is-active tsswarmd 2> /dev/null) in
  active | activating | reloading) ;;
  *) exit 0 ;;
esac
if [ -d /var/lib/tsswarm/node ]; then
  echo "tsswarm: this host is part of a cluster, and its containers would keep running unmanaged." >&2
  echo "Leave the cluster first: tsswarm swarm leave" >&2
elif [ -n "$(find /run/tsswarm/s -type s 2> /dev/null)" ]; then
  echo "tsswarm: containers are running on this host, and would keep running unmanaged." >&2
  echo 'Stop them first: tsswarm stop $(tsswarm ps -q)' >&2
else
  exit 0
fi
echo "To keep them running, for example to switch installation methods, stop the daemon first: systemctl stop tsswarmd" >&2
exit 1
