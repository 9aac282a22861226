// The conflict table: what happens to an operation that is about to start while another one runs. A row is the
// operation that starts, and lists every kind that may be running. A missing pair does not compile.

import type { OperationKind } from "../../proto/model/operation.ts";

/**
 * `service run --at` has a row but no column. It ends with its client, so it is no long operation, and none is rejected
 * because of it. A reboot waits for it as for any job.
 */
export type StartKind = OperationKind | "run-at";

export interface Rule {
  /**
   * - runs: both proceed.
   * - waits: it is accepted, and proceeds once the other has ended.
   * - rejected: the request fails. If the leader starts it by itself, there is no request, so it waits.
   * - yields: it runs if a user requests it, and waits if the leader starts it by itself.
   */
  readonly verdict: "runs" | "waits" | "rejected" | "yields";
  /** Applies only if the two share a subject, such as a volume. */
  readonly ifShared?: true;
  /** Does not apply once the other is passive (source.ts). */
  readonly ifActive?: true;
}

type Cells = <K extends OperationKind>(...running: readonly K[]) => Record<K, Rule>;

function cells(rule: Rule): Cells {
  return (...running) => Object.fromEntries(running.map((kind) => [kind, rule])) as Record<OperationKind, Rule>;
}

const runs = cells({ verdict: "runs" });
const waits = cells({ verdict: "waits" });
const waitsIfActive = cells({ verdict: "waits", ifActive: true });
const waitsIfShared = cells({ verdict: "waits", ifShared: true });
const waitsIfSharedAndActive = cells({ verdict: "waits", ifShared: true, ifActive: true });
const rejected = cells({ verdict: "rejected" });
const rejectedIfActive = cells({ verdict: "rejected", ifActive: true });
const rejectedIfShared = cells({ verdict: "rejected", ifShared: true });
const rejectedIfSharedAndActive = cells({ verdict: "rejected", ifShared: true, ifActive: true });
const yields = cells({ verdict: "yields" });
const yieldsIfShared = cells({ verdict: "yields", ifShared: true });
const yieldsIfSharedAndActive = cells({ verdict: "yields", ifShared: true, ifActive: true });

const SERVICES = ["deploy", "update", "drain"] as const;
/** These copy a volume's data, and then make the new copy the current one. */
const COPYING = ["move", "restore", "conversion"] as const;
/**
 * These have chosen the current copy, and wait for its node to confirm that. Once the node is removed it never will, so
 * they may block others only while they are active.
 */
const SWITCHING = ["failover", "activation"] as const;
const BACKUPS = ["backup", "restore-test"] as const;
const RESTORED_STATE = ["cluster-restore", "recovery"] as const;
const MEMBERSHIP = ["ca-rotation", "role-change", "replacement"] as const;
const RESTARTS = ["upgrade", "reboot"] as const;

/** No code asks before it starts an operation with this row. */
const ALWAYS_RUNS = {
  ...runs(...SERVICES, ...COPYING, ...SWITCHING, "growth", ...BACKUPS),
  ...runs(...RESTORED_STATE, ...MEMBERSHIP, ...RESTARTS, "migration"),
};

export const CONFLICTS: Readonly<Record<StartKind, Readonly<Record<OperationKind, Rule>>>> = {
  // A stack's removal does not ask: it ends the deploy in progress.
  deploy: {
    ...rejectedIfShared("deploy"),
    ...runs("update", "drain", ...COPYING, ...SWITCHING, "growth", ...BACKUPS),
    ...runs(...RESTORED_STATE, ...MEMBERSHIP, ...RESTARTS, "migration"),
  },
  // An update, a rollback or a drain may be the repair of an outage.
  update: ALWAYS_RUNS,
  drain: ALWAYS_RUNS,

  // A volume has one current copy, so only one operation at a time may change which. Until a restored state is
  // applied, it may be wrong about where the data is.
  move: {
    ...rejectedIfShared("move"),
    ...rejectedIfSharedAndActive("restore", "conversion", ...SWITCHING),
    ...rejected("cluster-restore"),
    ...runs(...SERVICES, "growth", ...BACKUPS, "recovery", ...MEMBERSHIP, ...RESTARTS, "migration"),
  },
  // With --overwrite, a restore overrides SWITCHING.
  restore: {
    ...rejectedIfSharedAndActive(...COPYING, ...SWITCHING),
    ...runs(...SERVICES, "growth", ...BACKUPS, ...RESTORED_STATE, ...MEMBERSHIP, ...RESTARTS, "migration"),
  },
  conversion: {
    ...rejectedIfSharedAndActive("move", "restore", ...SWITCHING),
    ...waits("cluster-restore"),
    ...runs(...SERVICES, "conversion", "growth", ...BACKUPS, "recovery", ...MEMBERSHIP, ...RESTARTS, "migration"),
  },
  growth: {
    ...rejectedIfSharedAndActive(...COPYING),
    ...waitsIfSharedAndActive(...SWITCHING),
    ...runs(...SERVICES, "growth", ...BACKUPS, ...RESTORED_STATE, ...MEMBERSHIP, ...RESTARTS, "migration"),
  },
  // The target of an earlier failover may have failed too, so a user can always choose another copy.
  failover: {
    ...rejectedIfSharedAndActive(...COPYING),
    ...yieldsIfSharedAndActive(...SWITCHING),
    ...yields("cluster-restore"),
    ...runs(...SERVICES, "growth", ...BACKUPS, "recovery", ...MEMBERSHIP, ...RESTARTS, "migration"),
  },
  activation: {
    ...rejectedIfSharedAndActive(...COPYING),
    ...runs(...SERVICES, ...SWITCHING, "growth", ...BACKUPS),
    ...runs(...RESTORED_STATE, ...MEMBERSHIP, ...RESTARTS, "migration"),
  },

  // A backup must read the copy that stays current. A second request for the same backup joins the first.
  backup: {
    ...waitsIfSharedAndActive(...COPYING, ...SWITCHING),
    ...yields("cluster-restore"),
    ...yieldsIfShared("recovery"),
    ...runs(...SERVICES, "growth", ...BACKUPS, ...MEMBERSHIP, ...RESTARTS, "migration"),
  },
  // A scheduled test is of the latest backup, so it waits for one that is in progress.
  "restore-test": {
    ...rejectedIfShared("restore-test"),
    ...yields("cluster-restore"),
    ...yieldsIfShared("backup", "recovery"),
    ...runs(...SERVICES, ...COPYING, ...SWITCHING, "growth", ...MEMBERSHIP, ...RESTARTS, "migration"),
  },
  // A snapshot's copy is inside the volume, and a restore or a failover may be about to delete it. A backup's copy is
  // independent of the volume, so it does not ask.
  "run-at": {
    ...rejectedIfSharedAndActive("restore", "failover"),
    ...runs(...SERVICES, "move", "conversion", "activation", "growth", ...BACKUPS),
    ...runs(...RESTORED_STATE, ...MEMBERSHIP, ...RESTARTS, "migration"),
  },

  // These begin with a cluster's first state, before any leader could be asked.
  "cluster-restore": ALWAYS_RUNS,
  recovery: ALWAYS_RUNS,

  // Until an upgrade is finished, any node may return to its previous release. A reboot pauses for a rotation instead.
  // A second request for a rotation joins the first.
  "ca-rotation": {
    ...rejected("upgrade"),
    ...runs(...SERVICES, ...COPYING, ...SWITCHING, "growth", ...BACKUPS),
    ...runs(...RESTORED_STATE, ...MEMBERSHIP, "reboot", "migration"),
  },
  // Promoting and demoting is how a user repairs a quorum.
  "role-change": ALWAYS_RUNS,
  // A manager that restarts only seems dead. Until a rotation ends, whoever has the old root's key can pose as any
  // worker.
  replacement: {
    ...waitsIfActive(...RESTARTS),
    ...waits("cluster-restore", ...MEMBERSHIP),
    ...runs(...SERVICES, ...COPYING, ...SWITCHING, "growth", ...BACKUPS),
    ...runs("recovery", "migration"),
  },

  // An upgrade restarts only daemons, which repeat their backups and activations. Its rollback does not ask.
  upgrade: {
    ...rejected("deploy", ...COPYING, "growth", ...RESTORED_STATE, ...MEMBERSHIP),
    ...rejected(...RESTARTS, "migration"),
    ...rejectedIfActive("update", "failover"),
    ...runs("drain", "activation", ...BACKUPS),
  },
  // A reboot asks again before each node, which is then its subject.
  reboot: {
    ...rejected(...RESTARTS),
    ...waits("deploy", ...COPYING, "growth", ...RESTORED_STATE, ...MEMBERSHIP, "migration"),
    ...waitsIfActive("update", "failover"),
    ...waitsIfShared("activation", ...BACKUPS),
    ...runs("drain"),
  },
  // A migration needs every node's daemon while services are stopped. Continuing or reversing one does not ask.
  migration: {
    ...rejected(...RESTARTS),
    ...runs(...SERVICES, ...COPYING, ...SWITCHING, "growth", ...BACKUPS),
    ...runs(...RESTORED_STATE, ...MEMBERSHIP, "migration"),
  },
};
