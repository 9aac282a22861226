# The steps that install.sh and the packages' scripts share. The build copies this file into each script that sources
# it, because some of them run while no file of tsswarm is installed.

has_systemd() {
  [ -d /run/systemd/system ]
}

# Runs after the units and the files from deploy/host were installed or removed. It never fails.
reload_host() {
  update_selinux || echo "tsswarm: failed to add or remove the SELinux module tsswarm; see docs/reference/hosts.md" >&2
  has_systemd || return 0
  systemctl --system daemon-reload || true
  # A reload can interrupt the uplink, so it is done only if a file does not name its interfaces and may match ours.
  if grep -sLE '^(Name=[a-z]|(Permanent)?MACAddress=)' /etc/systemd/network/*.network /run/systemd/network/*.network | grep -q .; then
    ! systemctl --quiet is-active systemd-networkd || networkctl reload || true
  fi
}

# Keeps the policy module installed while tsswarm is. Only the reference policy has this boolean, and needs the module.
update_selinux() {
  [ -e /sys/fs/selinux/booleans/allow_execmem ] || return 0
  # In the domain that a login would give it, semodule logs a harmless denial for each of the policy's files.
  semodule="runcon $(id -Z) semodule"
  loaded=$($semodule -l | grep -x tsswarm)
  for module in /usr/lib/tsswarm/deploy/tsswarm.cil /usr/local/lib/tsswarm/deploy/tsswarm.cil; do
    [ -f $module ] || continue
    [ -n "$loaded" ] || $semodule -i $module
    return
  done
  [ -z "$loaded" ] || $semodule -r tsswarm
}

# Exits if another installation of tsswarm would take precedence over one in /usr.
check_no_other_installation() {
  if [ -d /usr/local/lib/tsswarm ]; then
    echo "tsswarm: remove the installation in /usr/local first: /usr/local/lib/tsswarm/install.sh --remove" >&2
    exit 1
  fi
  if grep -q '^ExecStart=.*/opt/tsswarm/' /etc/systemd/system/tsswarmd.service 2> /dev/null; then
    echo "tsswarm: /etc/systemd/system/tsswarmd.service starts the installation in /opt/tsswarm; remove that file first" >&2
    exit 1
  fi
}

# Exits if the installation in the directory $1 is newer than this package. Only apt has such a check of its own.
check_no_downgrade() {
  [ -s "$1/package-version" ] && [ "${TSSWARM_ALLOW_DOWNGRADE-}" != 1 ] || return 0
  installed=$(cat "$1/package-version")
  ! printf '%s\n' "$installed" "@VERSION@" | sort --version-sort --check=quiet || return 0
  echo "tsswarm: $installed is installed, and the older @VERSION@ may be unable to read its state." >&2
  echo "To downgrade, read the upgrade guide, then repeat this with TSSWARM_ALLOW_DOWNGRADE=1" >&2
  exit 1
}

# Exits if the installation in the directory $1 is running and too old to work beside this package. Its cluster would
# reject the upgraded daemon, and replace the node's tasks.
check_no_skipped_release() {
  has_systemd && [ -x "$1/deploy/bin/tsswarm" ] && systemctl --quiet is-active tsswarmd || return 0
  installed=$("$1/deploy/bin/tsswarm" --version | sed -n 's/^tsswarm version \([0-9.]*\).*/\1/p')
  [ -n "$installed" ] || return 0
  ! printf '%s\n' "@OLDEST@" "$installed" | sort --version-sort --check=quiet || return 0
  echo "tsswarm: $installed is running, and @VERSION@ works only with @OLDEST@ or later." >&2
  echo "Upgrade every node to @OLDEST@ first, or run 'systemctl stop tsswarmd' on all nodes and upgrade them together." >&2
  exit 1
}

# No check fails the installation of a package, which would block other package operations.
print_failed_checks() {
  /usr/lib/tsswarm/deploy/bin/tsswarm --context default doctor | sed '/^ok /d; s/^without /WARNING /; s/^/tsswarm: /' >&2
}

report_failed_start() {
  echo "tsswarm: the daemon failed to start; see journalctl -u tsswarmd" >&2
}

# Fails if that would leave containers unmanaged. $1 is the installation's directory, and $2 the program that stops units.
stop_for_removal() {
  "$1/may-remove.sh"
  cancel_upgrade "$1"
  ! has_systemd || "$2" stop tsswarm-shutdown.service tsswarmd.socket tsswarmd.service
  "$1/unmount-volumes.sh"
}

# An unfinished `tsswarm system upgrade` could otherwise install a package in the directory $1 again.
cancel_upgrade() {
  unit=/etc/systemd/system/tsswarm-upgrade.service
  [ -f $unit ] || return 0
  systemctl --quiet disable --now tsswarm-upgrade.service || true
  rm -rf "$(sed -n 's|^WorkingDirectory=\(/.*/installer\)$|\1|p' $unit)" "$1.upgrade" $unit
}

finish_removal() {
  clean_firewalld
  reload_host
  [ ! -d /var/lib/tsswarm ] || echo "tsswarm: images, volumes and cluster state remain in /var/lib/tsswarm"
}

# Deletes what the daemon added to firewalld, from its next reload on. The zone and the service stay if the
# administrator's own rules name them, because firewalld would otherwise reject its whole configuration.
clean_firewalld() (
  cd /etc/firewalld 2> /dev/null || exit 0
  rm -f policies/tsswarm-in.xml* policies/tsswarm-out.xml* policies/tsswarm-host.xml*
  for kind in zone service; do
    if grep -rqE --include='*.xml' "$kind( +name)?=.tsswarm[\"']" .; then
      echo "tsswarm: your firewalld rules use the $kind tsswarm, so it remains"
    else
      rm -f "$kind"s/tsswarm.xml*
    fi
  done
)
