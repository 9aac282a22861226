// Weakened rules of a volume's lease, each with the seed of the `--failover` scenario that depends on the rule.

import type { Mutant } from "./mutants.ts";

type Row = readonly [it: string, seed: number, find: string, replace: string];

/** By file. */
const ROWS: Readonly<Record<string, readonly Row[]>> = {
  "../proto/model/volume/lease.ts": [
    ["waits only 33 s for a lease to expire", 3, "EXPIRY_WAIT_MS = 40_000", "EXPIRY_WAIT_MS = 33_000"],
    ["limits a lease only by the snapshot", 3, "sentMs + LEASE_MS", "Infinity"],
    ["ignores the snapshot's age", 10, "snapshotMs + maxLossMs", "sentMs + maxLossMs"],
    ["leaves drift out of the loss", 10, "maxLossMs * (1 - DRIFT)", "maxLossMs"],
    ["leaves the guard's delay out of the loss", 10, " - GUARD_DELAY_MS", ""],
    ["takes over too late", 1, "FAILOVER_AFTER_MS = 30_000", "FAILOVER_AFTER_MS = 90_000"],
  ],
  "../agent/volume/lease/holder.ts": [
    ["arms without a guard", 3, "await guard.start();", ""],
    ["arms without a record on disk", 14, "await record.save(held.lease);", ""],
    ["arms a lease that expired before the guard started", 12, "if (!lasts()) return held.limit;", ""],
    ["accepts the readings of an earlier clock", 16, "grant.clockId !== clockId || ", ""],
    ["accepts the grants of another lease", 18, "held.lease.id !== lease.id", "false"],
    [
      "counts a lease from the grant's arrival",
      15,
      "deadlineOf(grant, lease",
      "deadlineOf({ ...grant, sentMs: bootMs() }, lease",
    ],
    ["does not pass renewals to the guard", 2, "guard.setDeadline(deadlineMs);", ""],
    ["disarms only once the lease has expired", 4, ">= DISARM_MS", ">= 0"],
    [
      "lifts the guard before the leader responds",
      3,
      "this.#problem = reason;",
      "await this.#deps.guard.lift(signal);",
    ],
    ["thaws a replaced copy", 3, "signal)).replaced)", "signal)).replaced && false)"],
    ["stays armed during a planned stop", 6, "this.#end(end);", ""],
    ["never arms again", 4, "this.#armedMs = bootMs();", "this.#armedMs = Infinity;"],
  ],
  "../agent/volume/lease/grantor.ts": [
    ["does not record its grants", 3, "this.#grantedMs.set(volume, this.#clock.monotonicMs());", ""],
    ["forgets that an earlier daemon granted", 11, "?? this.#startedMs", "?? -Infinity"],
    ["dates a snapshot by the end of its transfer", 10, "snapshot = before", "snapshot = granting.latest"],
    ["dates a snapshot by an earlier clock", 16, "granting.snapshot?.clockId !== clockId", "!granting.snapshot"],
    [
      "grants without a transfer",
      17,
      "granting.latest = renewal;",
      "granting.latest = renewal; granting.snapshot ??= renewal;",
    ],
  ],
  "../agent/volume/epoch-jobs.ts": [["promotes without waiting", 3, "work.value.awaitsLease === true", "false"]],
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
    ["lets a host shut down before the move", 7, "protection !== undefined &&", "false &&"],
  ],
  "features/state-backup/restore-volumes.ts": [["restores armed leases", 20, "!isEpochJob(job)", "false"]],
};

export const FAILOVER_MUTANTS: readonly Mutant[] = Object.entries(ROWS).flatMap(([file, rows]) =>
  rows.map(([it, seed, find, replace]) => ({ it, seed, edits: [{ file, find, replace }] })),
);
