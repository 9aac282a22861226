#!/bin/sh
# Exits with 1 and an explanation if uninstalling would leave containers running unmanaged. A stopped daemon skips the check.

case $(systemctl is-active tsswarmd 2> /dev/null) in
  active | activating | reloading) ;;
  *) exit 0 ;;
esac
# Waits for a start that is in progress. If it fails, so does the query below.
timeout 120 systemctl start tsswarmd 2> /dev/null
# The daemon is asked, because its settings can move its state and its sockets.
export TSSWARM_HOST=/run/tsswarm/service.sock
if ! found=$(timeout 120 "$(dirname "$0")/deploy/bin/tsswarm" info --format '{{.Swarm.LocalNodeState}} {{.ContainersRunning}} {{.ContainersPaused}}'); then
  echo "tsswarm: the daemon did not respond, so containers may be running on this host." >&2
elif [ "${found%% *}" != inactive ]; then
  echo "tsswarm: this host is part of a cluster, and its containers would keep running unmanaged." >&2
  echo "Leave the cluster first: tsswarm swarm leave" >&2
elif [ "$found" != "inactive 0 0" ]; then
  echo "tsswarm: containers are running on this host, and would keep running unmanaged." >&2
  echo 'Stop them first: tsswarm stop $(tsswarm ps -q)' >&2
else
  exit 0
fi
echo "To keep them running, for example to switch installation methods, stop the daemon first: systemctl stop tsswarmd" >&2
exit 1
