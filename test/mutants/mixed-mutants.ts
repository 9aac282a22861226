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
    find: "if (mounts.length === 0) return [];",
    replace: "if (mounts.length >= 0) return [];",
  }),
  mutant("reports a restore as failed without asking whether it was installed", {
    seed: 1,
    file: "volumes/backups/restore-install.ts",
    find: 'if (error !== "" && work.stagedId !== WITHDRAWN) {',
    replace: 'if (error !== "") return { error };\n  if (false) {',
  }),
  mutant("lets retention remove the newest backup", {
    seed: 1,
    file: "volumes/backups/retention.ts",
    find: "!kept.has(backup) && ",
    replace: "",
  }),
  mutant("fails over without --force while the old home may still write", {
    seed: 1,
    file: "control/volumes/failover/failover.ts",
    find: "const unconfirmed = unconfirmedExit(tx, sources);",
    replace: "const unconfirmed = undefined;",
  }),
  mutant("keeps the copy jobs of a move that has ended", {
    seed: 1,
    file: "volumes/moves/copy-jobs.ts",
    find: "    if (!isBeforeCommit(move)) {\n",
    replace: "    if (!isBeforeCommit(move)) {\n      return false;\n",
  }),
  mutant("starts a task on an empty volume instead of waiting for its home", {
    seed: 1,
    file: "volumes/obstacle.ts",
    find: "prefersWaiting(tx, service) || followsMove",
    replace: "followsMove",
  }),
  mutant("copies the volumes of a move into one staged copy", {
    seed: 1,
    file: "volumes/moves/copy-jobs.ts",
    find: "return index === 0 ? id :",
    replace: "return index >= 0 ? id :",
  }),
];
