// The script that installs a package and goes back, and its systemd unit. The old release writes both outside the
// package's files, and they need no file of tsswarm. The script can be killed at any point and run again.

import { shellWord } from "../../../proto/base/shell.ts";
import { INSTALL_COMMANDS } from "../../install-commands.ts";

export interface ScriptOptions {
  readonly format: keyof typeof INSTALL_COMMANDS;
  readonly programs: string;
  readonly timeoutMs: number;
  readonly bootId: string;
}

const REINSTALL_COMMANDS = {
  ...INSTALL_COMMANDS,
  // After an interruption, rpm lists either version or both, whatever the files are, and dnf may do nothing.
  // The scripts of the version that is removed must not prevent the rollback.
  rpm: `
  rpm -U --force --nodeps --nopreun --nopostun package > log 2>&1`,
};
const ROLLBACK_S = 900;
const RETRY_S_MAX = 300;

export function installerScript({ format, programs, timeoutMs, bootId }: ScriptOptions): string {
  return `#!/bin/sh
# Written by "tsswarm system upgrade". To go back by hand, create the file "rollback" in this directory.
cd "$(dirname "$0")" || exit 1
dir=$PWD
programs=${shellWord(programs)}
# An archive runs programs where it is unpacked, which /var may forbid.
work=${format === "archive" ? "$programs.upgrade" : "$dir/work"}
timeout=${Math.ceil(timeoutMs / 1000)}

install_next() {${INSTALL_COMMANDS[format]}
}

install_previous() {
  export TSSWARM_ALLOW_DOWNGRADE=1${REINSTALL_COMMANDS[format]}
}

invocation() { systemctl show --value -p InvocationID tsswarmd.service; }
seconds() { cut -d . -f 1 /proc/uptime; }
mark() { touch "$1" && sync .; }
# Fails if there is a verdict already. The daemon confirms in the same way, so only one of the two wins.
reject() { ln -sT "$1" verdict 2> /dev/null; }

# With an argument, this script installs that package and succeeds if its daemon runs.
if [ $# = 1 ]; then
  rm -rf "$work" && mkdir "$work" && cd "$work" && ln -s "$dir/$1" package || exit 1
  before=$(invocation)
  "install_$1" || exit 1
  # Packages ignore a failed start, and may leave the daemon stopped or running as it is.
  if [ -n "$before" ] && [ "$(invocation)" = "$before" ]; then action=restart; else action=start; fi
  systemctl $action tsswarmd.service 2> /dev/null && exit
  echo 'the daemon failed to start; see "journalctl -u tsswarmd" on the node' > log
  exit 1
fi

# Installs the package $1 within $2 seconds and syncs it. Sets $output.
attempt() {
  timeout -s KILL "$2" sh ./run.sh "$1" < /dev/null > output 2>&1
  status=$?
  [ $status != 137 ] || echo "timed out after $2 seconds" >> output
  output=$(cat "$work/log" output 2> /dev/null | tail -n 5)
  printf 'installing the %s package: exit status %s\\n%s\\n' "$1" $status "$output"
  rm -rf "$work"
  # A plain sync would hang on an unreachable NFS server.
  [ $status = 0 ] && output=$(sync -f "$programs" /usr /etc /var/lib 2>&1)
}

upgrade() {
  mark started || exit 1
  if attempt next $timeout; then
    mark installed
    deadline=$(($(seconds) + timeout))
    until [ -L verdict ] || [ -e rollback ] || [ ! -e id ] || [ "$(seconds)" -gt $deadline ]; do sleep 1; done
    [ -e rollback ] || reject "the upgrade was not confirmed within $timeout seconds"
  else
    printf '%s' "$output" > failure
    reject "the installation failed"
  fi
}

roll_back() {
  delay=1
  until attempt previous ${ROLLBACK_S}; do
    [ -e id ] || exit 0
    printf '%s' "$output" > retry
    sleep $delay
    delay=$((delay * 2 < ${RETRY_S_MAX} ? delay * 2 : ${RETRY_S_MAX}))
  done
}

[ ! -e rolled-back ] || exit 0
if [ -e rollback ]; then
  :
elif [ "$(cat /proc/sys/kernel/random/boot_id)" != ${bootId} ]; then
  reject "the host restarted before the upgrade was confirmed"
elif [ -e started ]; then
  reject "the installation was interrupted"
else
  upgrade
fi
while [ "$(readlink verdict)" = confirmed ] && [ ! -e rollback ]; do sleep 1; done
# The upgrade was finished.
[ -e "$dir/id" ] || exit 0
# Invariant: the decision to go back is on disk before any file changes.
[ -e rollback ] || { verdict=$(readlink verdict) && [ "$verdict" != confirmed ]; } || exit 1
sync . || exit 1
[ ! -e started ] || roll_back
mark rolled-back
`;
}

export function installerUnit(dir: string): string {
  const path = dir.replaceAll("%", "%%");
  return `# Written by "tsswarm system upgrade", and removed when the upgrade is finished.
# It has no order relative to tsswarmd.service, which it restarts and which may hang.

[Unit]
Description=tsswarm upgrade and rollback
RequiresMountsFor="${path}"
ConditionPathExists=${path}/id
StartLimitIntervalSec=0

[Service]
WorkingDirectory=${path}
# With env, SELinux gives it the daemon's domain.
ExecStart=/usr/bin/env sh ./run.sh
SyslogIdentifier=tsswarm-upgrade
Restart=on-failure
RestartSec=5
OOMScoreAdjust=-500

[Install]
WantedBy=multi-user.target
`;
}
