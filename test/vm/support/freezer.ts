// Samples the freezer state of a process in a VM. The daemon's log would miss a freeze while the daemon is down.

import assert from "node:assert/strict";
import type { Machine } from "./machine.ts";

const DONE = "/run/freezer-sampled";

export async function assertNeverFrozen(machine: Machine, pid: number, work: () => Promise<unknown>): Promise<void> {
  const cgroup = (await machine.must(`rm -f ${DONE}; sed -n 's/^0:://p' /proc/${pid}/cgroup`)).trim();
  // Starting programs is slow on an emulated CPU, so the loop sleeps by reading from an idle pipe.
  const sample = `exec 3<> <(:)
    until [ -e ${DONE} ]; do echo "$(< '/sys/fs/cgroup${cgroup}/cgroup.events')"; read -t 0.2 -u 3; done | sort -u`;
  const run = async (): Promise<void> => {
    try {
      await work();
    } finally {
      await machine.must(`touch ${DONE}`);
    }
  };
  const [states] = await Promise.all([machine.must(sample), run()]);
  assert.equal(states, "frozen 0\npopulated 1\n");
}
