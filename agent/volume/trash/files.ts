// Puts files into the trash as a plain volume: those that `up --replace` displaced, or those of several entries. They
// are linked, so the caller must delete the originals afterwards, and a crash before that only adds them twice.

import { rename, rmdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { syncFileSystem } from "../../../native/index.ts";
import { defined } from "../../../proto/base/assert.ts";
import { unlessMissing } from "../../../proto/base/disk.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import { FILES_ENTRY } from "../../../proto/model/image/project-files.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { LIST_LABEL } from "../../../proto/model/volume/directory.ts";
import type { SeedList } from "../../../proto/rpc/sent-files.ts";
import type { VolumeCatalog } from "../catalog.ts";
import { DATA, type VolumeRecord, createVolumeDir } from "../record.ts";
import { cloneAt, entryAt, statAt, walk } from "../sent/tree.ts";
import type { StoredVolume } from "../types.ts";
import { PARTS_FILE, type Trashed } from "./entry.ts";

/** Some files of a volume get another name, so that no restore takes them for the whole volume. */
const PARTIAL = "-replaced";
const STEM_LENGTH_MAX = 240;
const SHORT_NAME_LENGTH = 12;

interface Volume {
  readonly catalog: VolumeCatalog;
  readonly name: string;
}

/** A bound file is all that its volume holds. */
export async function trashBoundFile({ catalog, name }: Volume, path: string): Promise<void> {
  const fill = (data: string): Promise<void> => clone({ from: path, to: join(data, FILES_ENTRY) });
  await catalog.displace((await assemble(catalog, catalog.find(name).record, fill)).path);
}

/** Does nothing unless a service wrote one of the files in `saved`. */
export async function trashDisplaced(
  { catalog, name }: Volume,
  { files, replaced, saved }: Pick<SeedList, "files" | "replaced"> & { readonly saved: string },
): Promise<void> {
  if (!replaced.some(([, isReplaced]) => isReplaced)) return;
  const sent = new Map(files);
  const written: string[] = [];
  await walk(Buffer.from(saved), async (path, each) => {
    if (written.length > 0 || (await statAt(path))?.isDirectory() !== false) return;
    const content = sent.get(each)?.content;
    if (content === undefined || content !== (await entryAt(path, new AbortController().signal))?.content)
      written.push(each);
  });
  if (written.length === 0) return;
  const { record } = catalog.find(name);
  const { [LIST_LABEL]: _list, ...labels } = record.labels;
  const stack = labels[STACK_LABEL];
  const isComplete = replaced.every(([, isReplaced]) => isReplaced) && replaced.some(([zone]) => zone === "/");
  const partial = {
    name: name.slice(0, STEM_LENGTH_MAX) + PARTIAL,
    labels: stack === undefined ? {} : { [STACK_LABEL]: stack },
  };
  const { path } = await assemble(catalog, { ...record, ...(isComplete ? { labels } : partial) }, async (data) => {
    await rmdir(data);
    await clone({ from: saved, to: data });
  });
  await catalog.displace(path);
}

/**
 * Adds one volume with a directory for each entry. They are anonymous volumes of one stack, oldest first.
 * It leaves out those that cannot be linked, and passes them to `onSkipped`.
 */
export async function trashTogether(
  catalog: VolumeCatalog,
  entries: readonly Trashed[],
  onSkipped: (entry: Trashed, error: unknown) => void,
): Promise<Trashed> {
  const oldest = defined(entries[0], "an entry").record;
  const stack = oldest.labels[STACK_LABEL];
  const name = `${stack ?? "tasks"}_anonymous.${oldest.name.slice(0, SHORT_NAME_LENGTH)}`;
  const record = { ...oldest, name, labels: stack === undefined ? {} : { [STACK_LABEL]: stack } };
  const parts: Record<string, string> = {};
  const merged = await assemble(catalog, record, async (data) => {
    for (const entry of entries) {
      const mount = (entry.record.slotMount ?? "").replaceAll(/[^\w.-]+/g, "_").slice(0, STEM_LENGTH_MAX);
      const dir = `${mount}.${entry.record.name.slice(0, SHORT_NAME_LENGTH)}`;
      const to = catalog.temporary();
      try {
        await clone({ from: join(entry.path, DATA), to });
        await rename(to, join(data, dir));
        parts[entry.id] = dir;
      } catch (error) {
        await catalog.discard(to).catch(unlessMissing);
        if (isDiskFull(error)) throw error;
        onSkipped(entry, error);
      }
    }
    await writeFile(join(dirname(data), PARTS_FILE), JSON.stringify(parts));
  });
  return catalog.trash.add({ ...merged, parts }, { cause: "removed" });
}

/** Creates the volume in a temporary directory, as a plain one. */
export async function assemble(
  catalog: VolumeCatalog,
  { createdAtMs, labels, name }: VolumeRecord,
  fill: (data: string) => Promise<void>,
): Promise<StoredVolume> {
  const path = catalog.temporary();
  const record = { name, labels, createdAtMs, options: {}, containerId: "" };
  await createVolumeDir(record, { path, temporary: catalog.temporary(), fill: (dir) => fill(join(dir, DATA)) });
  await syncFileSystem(path, new AbortController().signal);
  return { path, record };
}

function clone({ from, to }: Readonly<Record<"from" | "to", string>>): Promise<void> {
  return cloneAt({ from: Buffer.from(from), to: Buffer.from(to), links: true }, new AbortController().signal);
}
