// The `doctor` checks of what containers can reach.

import type { KernelCheck } from "../../../native/index.ts";
import type { Context } from "../context.ts";

/** Short, so that `doctor` still responds when there is no leader. */
const WAIT_MS = 2_000;

/** A blocked task's event stays on its node, so this names the exception on a manager too. */
const METADATA: KernelCheck = {
  name: "metadata",
  ok: true,
  detail: "new containers cannot reach a cloud's metadata service; for an instance role, use --allow-metadata",
};

/** Returns no check unless this host is a manager with a leader, because only managers can read the setting. */
export async function checkIsolation(context: Context): Promise<readonly KernelCheck[]> {
  try {
    const control = await context.control();
    const { spec } = await control.getCluster({}, { signal: context.signal, timeoutMs: WAIT_MS });
    const problem =
      spec?.networkIsolation === true
        ? undefined
        : 'services that share no network can reach each other; run "tsswarm swarm update --network-isolation"';
    const detail = problem ?? "tasks are reachable only through their networks and published ports";
    return [{ name: "isolation", ok: problem === undefined, detail, optional: true }, METADATA];
  } catch {
    // The other checks do not need a daemon, and `doctor` is often run before there is one.
    context.signal.throwIfAborted();
    return [];
  }
}
