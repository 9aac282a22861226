# Sourced by the launchers in bin/, which set $root and $main. Sets $node to the pinned Node. It searches for Node's package here and in
# the parent directories, because some npm versions do not link it into node_modules/.bin.
# Sets $jitless to a flag for Node if SELinux may deny it executable memory, as it does in package scripts.

fail() {
  echo "tsswarm: $*" >&2
  exit 1
}

[ -f "$main" ] || fail "this package was not built: installing from git needs a build script, and npm scripts are disabled." \
  "Install it again with --ignore-scripts=false, or install the file that 'npm pack' creates in a clone."

# Sets $machine to the architecture $1, and succeeds if the bundle was built for it.
built_for() {
  case $1 in
    x86_64) machine=linux-x64 ;;
    *) machine=linux-arm64 ;;
  esac
  [ -d "$root/dist/node_modules/@koromix/koffi-$machine" ]
}

# SELinux's reference policy, which Debian uses, denies Node's compiler executable memory. With this label, Node and its
# children run in a domain that has it, and that mount and rsync do not leave. Upgrades and restorecon reset the label, so
# it is checked at every start. Fails if Node will not enter that domain. Fedora's policy lacks the boolean, and needs no label.
label_node() {
  [ -e /sys/fs/selinux/booleans/allow_execmem ] || return 0
  chcon -t unconfined_execmem_exec_t "$node" 2>/dev/null || return
  case $(id -Z) in
    *:unconfined_t* | *:unconfined_execmem_t* | *:init_t* | *:initrc_t*) ;;
    *) return 1 ;;
  esac
}

# Reading the file saves starting uname, but older kernels lack it, and it ignores emulation.
{ read -r machine </proc/sys/kernel/arch && built_for "$machine"; } 2>/dev/null ||
  built_for "$(uname -m)" || [ ! -d "$root/dist" ] ||
  fail "this package was built for another architecture; build it on a host with this one ($(uname -m))."
jitless=
for up in . ../.. ../../.. ../../../.. ../../../../..; do
  node=$root/$up/node_modules/node-$machine/bin/node
  [ -x "$node" ] || continue
  label_node || jitless=--jitless
  return
done
node=node
node -e 'process.exit(parseInt(process.versions.node) < 26 ? 1 : 0)' 2>/dev/null ||
  fail "Node 26 not found. npm installs it as the optional dependency node-$machine:" \
    "install tsswarm again, without --omit=optional."
