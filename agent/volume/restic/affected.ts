// Finds the snapshots that need damaged data.

import { inBatches } from "../../../proto/base/arrays.ts";
import { eachLine } from "./lines.ts";
import { LONG, type Remote } from "./restic.ts";

/** Limits the length of a command line. */
const IDS_PER_RUN = 5_000;
const MATCH = /^"snapshot":"([0-9a-f]{64})"/;
const UNREADABLE_TREE = /which belongs to snapshot ([0-9a-f]{64})$/;

export interface Search {
  readonly kind: "blob" | "pack";
  readonly ids: readonly string[];
  /** By default, all snapshots are searched. */
  readonly snapshotId?: string;
}

/** The result includes the snapshots with a directory that cannot be read. */
export async function affectedSnapshots(
  { repository, restic }: Remote,
  { ids, kind, snapshotId }: Search,
  signal: AbortSignal,
): Promise<ReadonlySet<string>> {
  const found = new Set<string>();
  // The matches are one line of JSON, which restic interrupts with plain text.
  const onOutput = eachLine((part) => {
    const id = (MATCH.exec(part) ?? UNREADABLE_TREE.exec(part))?.[1];
    if (id !== undefined) found.add(id);
  }, /[,\n]/);
  const options = ["--json", `--${kind}`, ...(snapshotId === undefined ? [] : [`--snapshot=${snapshotId}`])];
  for (const batch of inBatches(ids, IDS_PER_RUN)) {
    const args = ["find", ...options, ...batch];
    // The shared cache would hide the loss of a directory.
    await restic.run(repository, { args, onOutput, access: "extract", limits: LONG }, signal);
  }
  return found;
}
