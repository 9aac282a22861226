// Weakened rules of a volume's lease, each with the seed of the `--failover` scenario that depends on the rule.

import type { Mutant } from "./mutants.ts";

type Row = readonly [it: string, seed: number, find: string, replace: string];

/** By file. */
const ROWS: Readonly<Record<string, readonly Row[]>> = {
  "../proto/model/volume/lease.ts": [
    ["waits only 33 s for a lease to expire", 103, "EXPIRY_WAIT_MS = 40_000", "EXPIRY_WAIT_MS = 33_000"],
    ["limits a lease only by the snapshot", 103, "sentMs + LEASE_MS", "Infinity"],
    ["ignores the snapshot's age", 110, "snapshotMs + maxLossMs", "sentMs + maxLossMs"],
    ["leaves drift out of the loss", 110, "maxLossMs * (1 - DRIFT)", "maxLossMs"],
    ["leaves the guard's delay out of the loss", 110, ") - GUARD_DELAY_MS", ")"],
    ["takes over too late", 101, "FAILOVER_AFTER_MS = 30_000", "FAILOVER_AFTER_MS = 90_000"],
    ["leaves drift out of a short lease's expiry", 25, "lengthMs / (1 - DRIFT)", "lengthMs * (1 - DRIFT)"],
  ],
  "../agent/volume/lease/holder.ts": [
    ["arms without a guard", 103, "await guard.start();\n    // After", "// After"],
    ["arms a short lease without a guard", 3, "await guard.start();\n    using", "using"],
    ["arms without a record on disk", 114, "await record.save(held.lease);", ""],
    ["arms a short lease without a record on disk", 14, "await record.save(lease);", ""],
    ["arms a lease that expired before the guard started", 112, "if (!lasts()) return held.limit;", ""],
    ["accepts the readings of an earlier clock", 116, "grant.clockId !== clockId || ", ""],
    ["accepts the grants of another lease", 118, "held.lease.id !== lease.id", "false"],
    [
      "counts a lease from the grant's arrival",
      115,
      "deadlineOf(grant, lease",
      "deadlineOf({ ...grant, sentMs: bootMs() }, lease",
    ],
    ["does not pass renewals to the guard", 102, "held.guard.setDeadline(deadlineMs);", ""],
    ["disarms only once the lease has expired", 104, ">= DISARM_MS", ">= 0"],
    ["lifts the guard before the leader responds", 3, "this.#problem = reason;", "await held.guard.lift(signal);"],
    ["thaws a replaced copy", 3, "signal)).replaced ?", "signal)).replaced && false ?"],
    ["stays armed during a planned stop", 106, "this.end(end);", ""],
    ["never arms again", 4, ">= SHORT.rearmMs", "=== Infinity"],
  ],
  "../agent/volume/lease/term-watch.ts": [
    [
      "disarms a short lease only once it has expired",
      4,
      "if (term === undefined) return",
      "if (nowMs < (term?.deadlineMs ?? 0) + 2_000) return undefined;\n if (!term) return",
    ],
  ],
  "../agent/volume/lease/keeper/renewer.ts": [
    ["asks for no waiver while its daemon pauses", 22, "< SHORT.daemonPauseMs", "< 2_000"],
  ],
  "../agent/volume/lease/keeper/granter.ts": [
    ["waives before its mark is on disk", 24, ' && this.#ledger.mark === "behind"', ""],
    ["forgets a waiver in a reboot", 23, 'found === "behind" || ', ""],
    ["waits only for its latest grant", 25, "Math.max(expiresMs, untilMs)", "untilMs"],
    ["assumes a short grant after a reboot", 26, "expiryWaitMs(LEASE_MS)", "expiryWaitMs(SHORT.leaseMs)"],
    ["grants beyond the maximum loss without a waiver", 24, "isWaived ? Infinity : limitMs", "Infinity"],
    ["grants a closed lease", 3, "if (this.#ledger.isClosed) return undefined;", ""],
  ],
  "../agent/volume/lease/keeper/standby-orders.ts": [
    ["stops granting as soon as the job is removed", 27, "bootMs() >= endMs", "true"],
  ],
  "../agent/volume/lease/grantor.ts": [
    ["does not record its grants", 103, "this.#grantedMs.set(volume, this.#clock.monotonicMs());", ""],
    ["forgets that an earlier daemon granted", 111, "?? this.#startedMs", "?? -Infinity"],
    ["dates a snapshot by the end of its transfer", 110, "snapshot = before", "snapshot = granting.latest"],
    ["dates a snapshot by an earlier clock", 116, "granting.snapshot?.clockId !== clockId", "!granting.snapshot"],
    [
      "grants without a transfer",
      117,
      "granting.latest = renewal;",
      "granting.latest = renewal; granting.snapshot ??= renewal;",
    ],
  ],
  "../agent/volume/epoch-jobs.ts": [["promotes without waiting", 8, "work.value.awaitsLease === true", "false"]],
  "mechanisms/volumes/replicas/promote.ts": [
    ["does not tell the standby to wait", 8, "leaseOf(tx, source)?.armed", "false"],
  ],
  "mechanisms/volumes/failover/leases.ts": [
    ["arms a later lease than the requested one", 13, "lease?.id !== leaseId", "!lease"],
    ["keeps a disarmed lease", 4, "tx.volumeJobs.remove(leaseId)", ""],
    ["tells a replaced home that it is current", 3, " || isOutdated(tx, copy)", ""],
    ["disarms before a restored state has its reports", 21, "node.volumesUnreported && !isDown(node)", "false"],
  ],
  "mechanisms/dispatcher/dispatcher.ts": [
    [
      "disarms without waiting for the commit",
      19,
      "store.update((tx) => disarmLease(",
      "((fn) => new Promise((resolve, reject) => store.update((tx) => resolve(fn(tx))).catch(reject)))((tx) => disarmLease(",
    ],
  ],
  "mechanisms/volumes/failover/protection.ts": [
    ["takes a new lease for armed", 4, "peerNodeId: owner.nodeId }", "peerNodeId: owner.nodeId, armed: true }"],
  ],
  "mechanisms/volumes/failover/expiry.ts": [
    ["does not wait for a hung daemon's watchdog", 5, "hostAnswers === true", "false"],
  ],
  "mechanisms/volumes/failover/shutdown.ts": [
    [
      "lets a host shut down before the move",
      7,
      "function awaitsShutdownMove(tx: ReadTx, node: NormalizedNode): boolean {",
      "function awaitsShutdownMove(tx, node) { return false;",
    ],
    ["gives up a handover with its first target", 33, "failed.committed ||", "true ||"],
  ],
  "mechanisms/volumes/moves/protected-source.ts": [
    ["ends the lease before the handover's final copy", 29, "return isPaused &&", "return false &&"],
    ["ends the lease at the handover's commit", 34, "copy?.retirement === undefined ||", "true ||"],
  ],
  "mechanisms/volumes/moves/protected-target.ts": [
    ["starts the tasks on a target without a lease", 29, "return isProtected &&", "return false &&"],
  ],
  "features/state-backup/restore-volumes.ts": [["restores armed leases", 20, "!isEpochJob(job)", "false"]],
};

export const FAILOVER_MUTANTS: readonly Mutant[] = Object.entries(ROWS).flatMap(([file, rows]) =>
  rows.map(([it, seed, find, replace]) => ({ it, seed, edits: [{ file, find, replace }] })),
);
