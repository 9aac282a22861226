#!/bin/sh
# Installs or upgrades tsswarm on this host, or uninstalls it with --remove. It needs no network, does not touch /var/lib/tsswarm,
# and leaves containers running.

set -eu
umask 022
. ./common.sh

programs=/usr/local/lib/tsswarm
state=/var/lib/tsswarm
clone_unit=/etc/systemd/system/tsswarmd.service

fail() {
  echo "install.sh: $*" >&2
  exit 1
}

# Exits if this host cannot run tsswarm, or has it installed by another method.
check_machine() {
  case $(uname -m) in
    x86_64) machine=x64 ;;
    aarch64) machine=arm64 ;;
    *) machine=$(uname -m) ;;
  esac
  node=$files$programs/node_modules/node-linux-$machine/bin/node
  [ -e "$node" ] || fail "this archive is for another architecture, and this host is $(uname -m); get the one for linux-$machine"
  [ -x "$node" ] || fail "programs cannot run in $files; unpack the archive on a file system without noexec"
  "$node" --version > /dev/null || fail "the Node.js in this archive failed to run; it needs glibc 2.28 and libstdc++"
  if [ "$(dpkg-query -W -f='${db:Status-Status}' tsswarm 2> /dev/null)" = installed ]; then
    fail "tsswarm is installed as a Debian package; upgrade it with apt-get or dpkg, or remove it first"
  fi
  if [ -d /usr/lib/tsswarm ] && rpm --quiet -q tsswarm 2> /dev/null; then
    fail "tsswarm is installed as an rpm; upgrade it with dnf, or remove it first"
  fi
  if grep -q '^ExecStart=.*/opt/tsswarm/' "$clone_unit" 2> /dev/null; then
    fail "$clone_unit starts the installation in /opt/tsswarm instead of this one; remove that file and run this again"
  fi
}

check_kernel() {
  is_fit=true
  checks=$(NODE_DISABLE_COMPILE_CACHE=1 "$files$programs/deploy/bin/tsswarm" --context default doctor) || is_fit=false
  echo "$checks" | sed -n 's/^without /WARNING /p' >&2
  ! $is_fit || return 0
  echo "$checks" | grep '^MISSING' >&2 || true
  # A failed check, such as low disk space, does not block an upgrade, because the host already runs containers.
  [ -d "$programs" ] || fail "this host cannot run containers until these problems are fixed; nothing was installed"
}

# Swaps the directory by renaming, so that a running daemon never sees a partial installation.
install_files() {
  rm -rf "$programs.new" "$programs.old"
  mkdir -p "${programs%/*}"
  cp -R "$files$programs" "$programs.new"
  cp "$0" "$programs.new/install.sh"
  (cd "$files" && find . ! -type d ! -path ".$programs/*" | cut -c 2-) > "$programs.new/installed-files"
  if [ ! -w /usr/lib ]; then
    echo "WARNING: /usr/lib is read-only; copy the settings in $files/usr/lib to /etc yourself" >&2
    sed -i '\#^/usr/lib/#d' "$programs.new/installed-files"
  fi
  [ ! -d "$programs" ] || mv "$programs" "$programs.old"
  mv "$programs.new" "$programs"
  while read -r file; do
    mkdir -p "${file%/*}"
    rm -f "$file"
    cp -P "$files$file" "$file"
  done < "$programs/installed-files"
  # A new file inherits its directory's SELinux label, with which systemd may not manage a unit.
  # restorecon may write to a pipe, but not to the log file of an upgrade.
  if selinuxenabled 2> /dev/null; then xargs restorecon -R "$programs" < "$programs/installed-files" 2>&1 | cat; fi
  # Removes the files that only the previous version had.
  grep -svxFf "$programs/installed-files" "$programs.old/installed-files" | xargs rm -f
  rm -rf "$programs.old"
}

install_all() {
  files=$(cd "$(dirname "$0")" && pwd)/files
  [ -d "$files" ] || fail "$files not found; run install.sh from the unpacked archive, or use --remove"
  check_machine
  # An earlier run may have been interrupted between its two renames.
  [ -d "$programs" ] || [ ! -d "$programs.old" ] || mv "$programs.old" "$programs"
  check_no_downgrade "$programs"
  check_no_skipped_release "$programs"
  check_kernel
  is_new=true
  [ ! -d "$programs" ] || is_new=false
  install_files
  echo "$(tsswarm_version) is installed in $programs."
  if ! has_systemd; then
    echo "systemd is not running. To start the daemon, run tsswarmd as root."
  else
    reload_host
    $is_new && systemctl --quiet enable tsswarmd
    start_daemon
  fi
}

tsswarm_version() {
  "$programs/deploy/bin/tsswarm" --version
}

# A daemon that the administrator stopped stays stopped. One that systemd is about to restart counts as running.
# Its state is read only now, because at boot it may have started from the old files while the new ones were copied.
start_daemon() {
  is_on=false
  case $(systemctl is-active tsswarmd 2> /dev/null) in
    active | activating | reloading) is_on=true ;;
  esac
  if ! $is_new && ! $is_on; then
    echo "The daemon was not running and was left stopped. To start it: systemctl start tsswarmd"
    return
  fi
  systemctl restart tsswarmd || fail "the daemon failed to start; see journalctl -u tsswarmd"
  echo "The daemon is running. $([ -d "$state/node" ] && echo "Containers were not restarted." || echo "Next: tsswarm swarm init, or tsswarm swarm join")"
}

remove_all() {
  if [ ! -d "$programs" ]; then
    echo "tsswarm is not installed in $programs; nothing was removed."
    return
  fi
  stop_for_removal "$programs" systemctl
  ! has_systemd || systemctl --quiet disable tsswarmd
  while read -r file; do rm -f "$file"; done < "$programs/installed-files"
  rm -rf "$programs"
  reload_host
  clean_firewalld
  echo "tsswarm was removed."
  [ ! -d "$state" ] || echo "Images, volumes and cluster state remain in $state. To delete them: rm -rf --one-file-system $state"
}

case ${1-} in
  "" | --remove) ;;
  --help | -h)
    echo "Usage: install.sh [--remove]"
    echo "Installs or upgrades tsswarm in /usr/local and starts the daemon. --remove uninstalls it and keeps $state."
    exit 0
    ;;
  *) fail "unknown argument \"$1\"; the only option is --remove" ;;
esac
[ "$(id -u)" = 0 ] || fail "root is required; run it again with sudo"
if [ "${1-}" = --remove ]; then remove_all; else install_all; fi
