// Deliberate bugs in the leader's operations, which the simulator's mixed workload must catch.

import type { Edit, Mutant } from "./mutants.ts";

/** `file` is relative to manager/. */
function mutant(it: string, { seed, ...edit }: Edit & { readonly seed: number }): Mutant {
  return { it, seed, edits: [edit] };
}

export const MIXED_MUTANTS: readonly Mutant[] = [
  mutant("starts a task before the previous writer has stopped", {
    seed: 7,
    file: "mechanisms/volumes/writers.ts",
    find: "candidatesOf(tx, { service, task, mounts })",
    replace: "[]",
  }),
  mutant("never retires a copy that was replaced", {
    seed: 7,
    file: "mechanisms/volumes/epochs/epoch-pass.ts",
    find: "retirementOf(tx, copy)",
    replace: "undefined",
  }),
  mutant("lets retention remove the newest backup", {
    seed: 10,
    file: "mechanisms/volumes/backups/retention.ts",
    find: "!kept.has(backup)",
    replace: "true",
  }),
  mutant("fails over without --force while the old home may still write", {
    seed: 10,
    file: "lifecycle/volumes/failover/failover.ts",
    find: "unconfirmedExit(tx, sources)",
    replace: "undefined",
  }),
  mutant("keeps the copy jobs of a move that has ended", {
    seed: 7,
    file: "mechanisms/volumes/moves/copy-jobs.ts",
    find: "return tx.volumeJobs.byOwner(move.id)",
    replace: "return []",
  }),
  mutant("starts a task on an empty volume instead of waiting for its home", {
    seed: 10,
    file: "mechanisms/volumes/obstacle.ts",
    find: "prefersWaiting(tx, service) || followsMove(tx, service)",
    replace: "followsMove(tx, service)",
  }),
  mutant("gives a host path no home", {
    seed: 7,
    file: "../proto/model/volume/storage.ts",
    find: 'isPerTask(source) ? "none" : unlessDeclared("host")',
    replace: 'isPerTask(source) ? "none" : "none"',
  }),
  mutant("installs a restore before the volume's task has stopped", {
    seed: 7,
    file: "mechanisms/volumes/backups/restore-download.ts",
    find: "waiting === undefined",
    replace: "true",
  }),
  mutant("copies the volumes of a move into one staged copy", {
    seed: 7,
    file: "mechanisms/volumes/moves/copy-jobs.ts",
    find: "index === 0",
    replace: "true",
  }),
  mutant("rolls a deploy back without its files", {
    seed: 5,
    file: "lifecycle/stacks/rollout/settle-files.ts",
    find: "undo || change.replaces",
    replace: "!undo && change.replaces",
  }),
];
