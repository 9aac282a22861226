// Waits for a cluster that is restored or recovered from a backup. Interrupting a wait does not affect the work.

import { SwarmError } from "../../../../proto/base/errors.ts";
import { printDuration } from "../../../../proto/base/units.ts";
import {
  type RecoveredVolume,
  RecoveredVolume_State as State,
  type RecoveryStatus,
} from "../../../../proto/gen/recovery.ts";
import type { RestoreStatus } from "../../../../proto/gen/restore.ts";
import { poll } from "../../follow.ts";
import type { OperationClient } from "../../operation.ts";

/** Agents try to reconnect at least every 8 s, so every reachable node has reported by then. */
const REPORTS_MS = 12_000;
const APPLY_MS = 180_000;
const POLL_MS = 200;
const RECOVERY_POLL_MS = 500;

export async function stateRestoreStatus(client: OperationClient): Promise<RestoreStatus> {
  return (await client.control()).getRestore({}, { signal: client.signal });
}

/** Returns the last status on timeout. */
export function untilNodesReported(client: OperationClient): Promise<RestoreStatus> {
  return poll(client, { read: () => stateRestoreStatus(client), everyMs: POLL_MS }, (status, elapsedMs) =>
    status.awaitedNodes.length === 0 || elapsedMs >= REPORTS_MS ? status : undefined,
  );
}

/** The status is still held on timeout. `unreportedNodes` never reported their tasks. */
export function untilRestoreApplied(
  client: OperationClient,
  before: RestoreStatus,
): Promise<{ readonly status: RestoreStatus; readonly unreportedNodes: readonly string[] }> {
  let held = before;
  return poll(client, { read: () => stateRestoreStatus(client), everyMs: POLL_MS }, (status, elapsedMs) => {
    if (status.held) held = status;
    if (status.held && elapsedMs < APPLY_MS) return undefined;
    return { status, unreportedNodes: [...held.awaitedNodes, ...held.downNodes, ...held.unknownNodes] };
  });
}

/** Returns the volumes that failed, once none is pending and every service that can start has a running task. */
export async function untilRecovered(
  client: OperationClient,
  { timeoutMs }: { readonly timeoutMs: number },
  onProgress: (event: { readonly kind: "recovery" } & RecoveryStatus) => void,
): Promise<readonly RecoveredVolume[]> {
  const control = await client.control();
  const options = { read: () => control.getRecovery({}, { signal: client.signal }), everyMs: RECOVERY_POLL_MS };
  let last = { progress: "", sinceMs: 0 };
  return poll(client, options, (status, elapsedMs) => {
    onProgress({ ...status, kind: "recovery" });
    const { services, recovery: { volumes = [] } = {} } = status;
    if (!volumes.some(({ state }) => state === State.PENDING) && !services.some(({ awaited }) => awaited))
      return volumes.filter(({ state }) => state === State.FAILED);
    // Only volumes count as progress. The status of a crashing service changes all the time, and would prevent the timeout.
    const progress = volumes.map(({ message }) => message).join();
    if (progress !== last.progress) last = { progress, sinceMs: elapsedMs };
    if (elapsedMs - last.sinceMs < timeoutMs) return undefined;
    throw new SwarmError("DeadlineExceeded", `the recovery made no progress for ${printDuration(timeoutMs)}`);
  });
}
