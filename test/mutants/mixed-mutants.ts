// Deliberate bugs in the leader's operations, which the simulator's mixed workload must catch.

import type { Edit, Mutant } from "./mutants.ts";

/** `file` is relative to manager/. */
function mutant(it: string, { seed, ...edit }: Edit & { readonly seed: number }): Mutant {
  return { it, seed, edits: [edit] };
}

export const MIXED_MUTANTS: readonly Mutant[] = [
  mutant("starts a task before the previous writer has stopped", {
    seed: 1,
    file: "volumes/writers.ts",
    find: "mounts.length === 0",
    replace: "true",
  }),
  mutant("reports a restore as failed without asking whether it was installed", {
    seed: 1,
    file: "volumes/backups/restore-install.ts",
    find: 'error !== "" && work.stagedId !== WITHDRAWN',
    replace: "false",
  }),
  mutant("lets retention remove the newest backup", {
    seed: 1,
    file: "volumes/backups/retention.ts",
    find: "!kept.has(backup)",
    replace: "true",
  }),
  mutant("fails over without --force while the old home may still write", {
    seed: 1,
    file: "control/volumes/failover/failover.ts",
    find: "unconfirmedExit(tx, sources)",
    replace: "undefined",
  }),
  mutant("keeps the copy jobs of a move that has ended", {
    seed: 1,
    file: "volumes/moves/copy-jobs.ts",
    find: "tx.volumeJobs.byOwner(move.id)",
    replace: "[]",
  }),
  mutant("starts a task on an empty volume instead of waiting for its home", {
    seed: 1,
    file: "volumes/obstacle.ts",
    find: "prefersWaiting(tx, service) || followsMove(tx, service)",
    replace: "followsMove(tx, service)",
  }),
  mutant("installs a restore before the volume's task has stopped", {
    seed: 1,
    file: "volumes/backups/restore-download.ts",
    find: "waiting === undefined",
    replace: "true",
  }),
  mutant("copies the volumes of a move into one staged copy", {
    seed: 1,
    file: "volumes/moves/copy-jobs.ts",
    find: "index === 0",
    replace: "true",
  }),
];
