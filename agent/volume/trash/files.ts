// Puts single files that `up --replace` displaced into the trash, as a plain volume. They are linked, so the caller must
// delete the originals afterwards, and a crash before that only adds them twice.

import { rmdir } from "node:fs/promises";
import { join } from "node:path";
import { syncFileSystem } from "../../../native/index.ts";
import { FILES_ENTRY } from "../../../proto/model/image/project-files.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { LIST_LABEL } from "../../../proto/model/volume/directory.ts";
import type { SeedList } from "../../../proto/rpc/sent-files.ts";
import type { VolumeCatalog } from "../catalog.ts";
import { DATA, type VolumeRecord, createVolumeDir } from "../record.ts";
import { cloneAt, entryAt, statAt, walk } from "../sent/tree.ts";

/** Some files of a volume get another name, so that no restore takes them for the whole volume. */
const PARTIAL = "-replaced";
const STEM_LENGTH_MAX = 240;

interface Volume {
  readonly catalog: VolumeCatalog;
  readonly name: string;
}

/** A bound file is all that its volume holds. */
export function trashBoundFile({ catalog, name }: Volume, path: string): Promise<void> {
  return addVolume(catalog, catalog.find(name).record, (data) => clone({ from: path, to: join(data, FILES_ENTRY) }));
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
  await addVolume(catalog, { ...record, ...(isComplete ? { labels } : partial) }, async (data) => {
    await rmdir(data);
    await clone({ from: saved, to: data });
  });
}

async function addVolume(
  catalog: VolumeCatalog,
  { createdAtMs, labels, name }: VolumeRecord,
  fill: (data: string) => Promise<void>,
): Promise<void> {
  const path = catalog.temporary();
  await createVolumeDir(
    { name, labels, createdAtMs, options: {}, containerId: "" },
    { path, temporary: catalog.temporary(), fill: (dir) => fill(join(dir, DATA)) },
  );
  await syncFileSystem(path, new AbortController().signal);
  await catalog.displace(path);
}

function clone({ from, to }: Readonly<Record<"from" | "to", string>>): Promise<void> {
  return cloneAt({ from: Buffer.from(from), to: Buffer.from(to), links: true }, new AbortController().signal);
}
