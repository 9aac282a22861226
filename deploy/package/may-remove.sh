#!/bin/sh
# Ends with 1 and a sentence where removing the programs would leave containers with nobody to look after them, unawares.

case $(systemctl is-active tsswarmd 2> /dev/null) in
  active | activating | reloading) ;;
  *) exit 0 ;;
esac
if [ -d /var/lib/tsswarm/node ]; then
  echo "tsswarm: this machine is part of a cluster, and its containers would run on with nobody to look after them." >&2
  echo "Leave the cluster first: tsswarm swarm leave" >&2
elif [ -n "$(find /run/tsswarm/s -type s 2> /dev/null)" ]; then
  echo "tsswarm: containers run on this machine, and would run on with nobody to look after them." >&2
  echo 'Stop them first: tsswarm stop $(tsswarm ps -q)' >&2
else
  exit 0
fi
echo "To keep them running, as when tsswarm is installed in another way, stop the daemon first: systemctl stop tsswarmd" >&2
exit 1
