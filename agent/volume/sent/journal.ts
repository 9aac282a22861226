// Makes a change to a directory's volume atomic, and retains what it displaced so that it can be undone. Beside the
// data, `changing` is the change in progress and `changed` is the last one. Saving the volume's record commits it.
// Call these functions under the volume's lock.

import { mkdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { syncFileSystem } from "../../../native/index.ts";
import { syncDirectory, writeAtomic } from "../../../proto/base/durable.ts";
import { readJsonFile } from "../../../proto/base/json-file.ts";
import { CHANGE_LABEL, LIST_LABEL, SEED_LABEL, changedAtOf } from "../../../proto/model/volume/directory.ts";
import type { FileList } from "../../../proto/model/volume/file-list.ts";
import type { Entries, SeedList } from "../../../proto/rpc/sent-files.ts";
import type { VolumeCatalog } from "../catalog.ts";
import { exists } from "../content.ts";
import { listPath } from "../image-files.ts";
import type { Step } from "../merge.ts";
import { trashDisplaced } from "../trash/files.ts";
import { storeList } from "./lists.ts";
import { applySteps, revertSteps, saveDisplaced } from "./steps.ts";

export interface Directory {
  readonly catalog: VolumeCatalog;
  readonly name: string;
  /** The directory that containers mount. */
  readonly data: string;
}

export interface Journal extends Pick<SeedList, "replaced"> {
  readonly atMs: number;
  readonly steps: readonly Step[];
  /** What had been sent before. */
  readonly content: string;
  readonly files: Entries;
  /** The volume had no list, so `files` has only the root. */
  readonly wasUnlisted?: boolean;
  /** It puts back what the last change displaced. */
  readonly isUndo?: boolean;
}

interface Outcome {
  readonly source: string;
  readonly links: boolean;
  readonly content: string;
  /** Undefined leaves the volume without a list. */
  readonly files: FileList | undefined;
}

const [CHANGING, CHANGED, JOURNAL, SAVED] = ["changing", "changed", "journal.json", "saved"];

export async function commitChange(
  directory: Directory,
  { journal, ...outcome }: Outcome & { readonly journal: Journal },
  signal: AbortSignal,
): Promise<void> {
  const { catalog, data, name } = directory;
  const { path, record } = catalog.find(name);
  const dir = join(path, CHANGING);
  try {
    await mkdir(dir, 0o700);
    await saveDisplaced(journal.steps, { data, saved: join(dir, SAVED) }, signal);
    await syncFileSystem(dir, signal);
    await writeAtomic(join(dir, JOURNAL), JSON.stringify(journal), { sync: true });
    await applySteps(journal.steps, { ...outcome, data }, signal);
    await syncFileSystem(data, signal);
    const list = outcome.files === undefined ? {} : await storeList(path, outcome.files);
    const { [LIST_LABEL]: digest, ...others } = record.labels;
    const labels = { ...others, ...list, [SEED_LABEL]: outcome.content, [CHANGE_LABEL]: String(journal.atMs) };
    await catalog.save({ ...record, labels });
    if (digest !== undefined && digest !== list[LIST_LABEL]) await rm(listPath({ path, digest }), { force: true });
  } finally {
    await recover(directory);
  }
}

/** Ends the change in progress, if there is one: it is reverted unless it was committed. */
export async function recover(directory: Directory): Promise<void> {
  const { catalog, data, name } = directory;
  const { path, record } = catalog.find(name);
  const dir = join(path, CHANGING);
  if (!(await exists(dir))) return;
  const journal = await readJsonFile<Journal>(join(dir, JOURNAL));
  if (journal?.atMs === changedAtOf(record)) {
    await discardLastChange(directory, { isUndone: journal.isUndo === true });
    await rename(dir, join(path, CHANGED));
  } else {
    // A later time means that a restore or a failover has replaced the data.
    if (journal !== undefined && journal.atMs > changedAtOf(record)) {
      await revertSteps(journal.steps, { data, saved: join(dir, SAVED) });
      await syncFileSystem(data, new AbortController().signal);
    }
    await catalog.discard(dir);
  }
  await syncDirectory(path);
}

/** Returns undefined unless this node has retained the volume's last change. */
export async function lastChange({
  catalog,
  name,
}: Directory): Promise<(Journal & { readonly saved: string }) | undefined> {
  const { path, record } = catalog.find(name);
  const journal = await readJsonFile<Journal>(join(path, CHANGED, JOURNAL));
  return journal?.atMs === changedAtOf(record) ? { ...journal, saved: join(path, CHANGED, SAVED) } : undefined;
}

/** What a service had written goes to the trash, unless it is back in the volume. */
export async function discardLastChange(
  directory: Directory,
  { isUndone = false }: { readonly isUndone?: boolean } = {},
): Promise<void> {
  const { catalog, name } = directory;
  const dir = join(catalog.path(name), CHANGED);
  if (!(await exists(dir))) return;
  const journal = await readJsonFile<Journal>(join(dir, JOURNAL));
  if (journal !== undefined && !isUndone) await trashDisplaced(directory, { ...journal, saved: join(dir, SAVED) });
  await catalog.discard(dir);
}
