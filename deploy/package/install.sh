#!/bin/sh
# Installs tsswarm on this machine, or brings an installed one to this version; with --remove, takes it away. Needs no network. What the
# daemon keeps (/var/lib/tsswarm) is left alone, and containers run on.

set -eu
umask 022

programs=/usr/local/lib/tsswarm
state=/var/lib/tsswarm
clone_unit=/etc/systemd/system/tsswarmd.service

fail() {
  echo "install.sh: $*" >&2
  exit 1
}

has_systemd() {
  [ -d /run/systemd/system ]
}

# Ends where this machine cannot run tsswarm, or has it from elsewhere.
check_machine() {
  case $(uname -m) in
    x86_64) machine=x64 ;;
    aarch64) machine=arm64 ;;
    *) machine=$(uname -m) ;;
  esac
  node=$files$programs/node_modules/node-linux-$machine/bin/node
  [ -e "$node" ] || fail "this archive is for other machines than this one ($(uname -m)); get the one for linux-$machine"
  "$node" --version > /dev/null || fail "the Node.js of this archive does not run here; it needs glibc 2.28 and libstdc++"
  if [ "$(dpkg-query -W -f='${db:Status-Status}' tsswarm 2> /dev/null)" = installed ]; then
    fail "tsswarm is installed as a Debian package; upgrade it with apt-get or dpkg, or remove it first"
  fi
  if grep -q '^ExecStart=/opt/tsswarm/' "$clone_unit" 2> /dev/null; then
    fail "$clone_unit starts the tsswarm in /opt/tsswarm instead of this one; remove that file and run this again"
  fi
}

check_kernel() {
  checks=$(NODE_DISABLE_COMPILE_CACHE=1 "$files$programs/deploy/bin/tsswarm" doctor) && return
  echo "$checks" | grep '^MISSING' >&2 || true
  # Containers run here already: what is missing now, room perhaps, is no reason to keep an old version.
  [ -d "$programs" ] || fail "this machine cannot run containers before that is mended; nothing was installed"
}

# The programs change places in an instant; a daemon that runs meanwhile finds whole ones.
install_files() {
  rm -rf "$programs.new" "$programs.old"
  mkdir -p "${programs%/*}"
  cp -R "$files$programs" "$programs.new"
  cp "$0" "$programs.new/install.sh"
  (cd "$files" && find . ! -type d ! -path ".$programs/*" | cut -c 2-) > "$programs.new/installed-files"
  [ ! -d "$programs" ] || mv "$programs" "$programs.old"
  mv "$programs.new" "$programs"
  while read -r file; do
    mkdir -p "${file%/*}"
    rm -f "$file"
    cp -P "$files$file" "$file"
  done < "$programs/installed-files"
  rm -rf "$programs.old"
}

install_all() {
  files=$(cd "$(dirname "$0")" && pwd)/files
  [ -d "$files" ] || fail "the files to install are not beside it; run it where the archive was unpacked, or with --remove"
  check_machine
  check_kernel
  is_new=true
  [ ! -d "$programs" ] || is_new=false
  was_on=false
  case $(systemctl is-active tsswarmd 2> /dev/null) in
    active | activating | reloading) was_on=true ;;
  esac
  install_files
  echo "$(tsswarm_version) is installed in $programs."
  if ! has_systemd; then
    echo "No systemd runs here: start the daemon yourself, as root (tsswarmd)."
  else
    systemctl daemon-reload
    $is_new && systemctl --quiet enable tsswarmd
    start_daemon
  fi
}

tsswarm_version() {
  "$programs/deploy/bin/tsswarm" --version
}

# One that an administrator has stopped stays so; one that has just failed is about to start again.
start_daemon() {
  if ! $is_new && ! $was_on; then
    echo "The daemon was not running, and has not been started: systemctl start tsswarmd"
    return
  fi
  systemctl restart tsswarmd || fail "the daemon does not start; it says why: journalctl -u tsswarmd"
  echo "The daemon runs. $([ -d "$state/node" ] && echo "Containers ran on." || echo "Next: tsswarm swarm init, or tsswarm swarm join")"
}

remove_all() {
  if [ ! -d "$programs" ]; then
    echo "tsswarm is not installed in $programs; nothing was removed."
    return
  fi
  "$programs/may-remove.sh" || exit 1
  ! has_systemd || systemctl stop tsswarmd.socket
  ! has_systemd || systemctl --quiet disable --now tsswarmd
  while read -r file; do rm -f "$file"; done < "$programs/installed-files"
  rm -rf "$programs"
  ! has_systemd || systemctl daemon-reload
  echo "tsswarm is removed."
  [ ! -d "$state" ] || echo "Its images, volumes and part in a cluster stay in $state. To delete them: rm -rf --one-file-system $state"
}

case ${1-} in
  "" | --remove) ;;
  --help | -h)
    echo "Usage: install.sh [--remove]"
    echo "Installs tsswarm in /usr/local and starts its daemon, or upgrades it; --remove takes it away and leaves $state."
    exit 0
    ;;
  *) fail "it takes no argument but --remove, not \"$1\"" ;;
esac
[ "$(id -u)" = 0 ] || fail "this needs root; run it again with sudo"
if [ "${1-}" = --remove ]; then remove_all; else install_all; fi
