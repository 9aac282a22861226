# Shell functions that inspect a container from inside.

# reaches ROLE HOST[:PORT]...: each leads to a demo server with this ROLE in its environment.
reaches() {
  role=$1
  shift
  for host; do
    found=$(timeout 20 wget -qO- "http://$host/env" | sed -n 's/^ROLE=//p')
    [ "$found" = "$role" ] || fail "$host leads to '$found' instead of '$role'"
  done
}

unreachable() {
  for host; do
    if timeout 2 wget -qO /dev/null "http://$host/" 2>/dev/null; then fail "$host is reachable"; fi
  done
}

# holds FILE TEXT
holds() {
  [ "$(cat "$1")" = "$2" ] || fail "$1 holds '$(cat "$1")' instead of '$2'"
}

fail() {
  echo "$1" >&2
  exit 1
}

# Prints the main process's command and environment, and each of the project's mounts with all its files.
describe() {
  echo "user $(id -u):$(id -g) in $PWD runs $(tr '\0' ' ' </proc/1/cmdline)"
  tr '\n\0' '|\n' </proc/1/environ | grep -Ev '^(HOSTNAME=|HOST_ADDRESS=|TSSWARM_)' | sort
  awk '{ print $5, substr($6, 1, 2) }' /proc/self/mountinfo |
    grep -Ev '^/(proc|sys|dev|etc/(hosts|hostname|resolv.conf))?[ /]' | sort |
    while read -r target access; do
      echo "mount $target $access"
      find "$target" | sort | while read -r path; do
        stat -c '  %A %u:%g %N' "$path"
        if [ -f "$path" ]; then echo "    $(cat -v "$path")"; fi
      done
    done
}
