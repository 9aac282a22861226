// Helpers for a VM with SELinux, which boots in permissive mode.

import assert from "node:assert/strict";
import type { Machine } from "./machine.ts";

const AUDIT_LOG = "/var/log/audit/audit.log";

/** The policy would confine the proxy through which the test reaches the daemon, hence its label. */
export async function enforce(machine: Machine): Promise<void> {
  await machine.must(`chcon -t bin_t /lib/systemd/systemd-socket-proxyd && systemctl restart daemon.socket &&
    systemctl start multi-user.target && setenforce 1 && : > ${AUDIT_LOG}`);
}

/** Runs in the domain of a root login. Confined programs may not write to the test's socket, hence the pipe. */
export function asRoot(machine: Machine, script: string): Promise<string> {
  return machine.must(`runcon unconfined_u:unconfined_r:unconfined_t:s0 bash -o pipefail -c '(${script}) 2>&1 | cat'`);
}

/** The distinct denials since `enforce`. The daemon must have been started since. */
export async function denials(machine: Machine): Promise<readonly string[]> {
  const log = await machine.must(`cat ${AUDIT_LOG}`);
  assert.match(log, /SERVICE_START.*unit=tsswarmd/);
  return [...new Set(log.match(/(avc: +denied|SELINUX_ERR).*/g))];
}
