// Takes the list of an image's or a project's files along when a volume is moved, replicated or backed up, because
// the first task on the copy may already have other files.

import { rm } from "node:fs/promises";
import { LIST_LABEL } from "../../proto/model/volume/directory.ts";
import { type Entries, areEntries, packJson, unpackJson } from "../../proto/rpc/sent-files.ts";
import { exists } from "./content.ts";
import { listPath, originIn, readList, writeList } from "./image-files.ts";
import type { VolumeRecord } from "./record.ts";
import type { StoredVolume } from "./types.ts";

/** Returns undefined if the volume has no list. */
export async function packList({ path, record }: StoredVolume): Promise<string | undefined> {
  const digest = digestIn(record);
  const files = digest === "" ? undefined : await readList({ path, digest });
  return files && (await packJson([...files])).toString("base64");
}

/** The text is untrusted. An invalid list is left out, because the data is usable without it. */
export async function unpackList(packed: string, { path }: Pick<StoredVolume, "path">): Promise<void> {
  const files = await unpackJson<Entries>(Buffer.from(packed, "base64"), areEntries).catch(() => undefined);
  if (files !== undefined) await writeList(path, new Map(files));
}

/** Whether the record names a list that is not stored beside the data. */
export async function lacksList({ path, record }: StoredVolume): Promise<boolean> {
  const digest = digestIn(record);
  return digest !== "" && !(await exists(listPath({ path, digest })));
}

/** Call it once `next` has been saved in place of the volume's record. */
export async function dropOutdatedList({ path, record }: StoredVolume, next: VolumeRecord): Promise<void> {
  const digest = digestIn(record);
  if (digest !== digestIn(next)) await rm(listPath({ path, digest }), { force: true });
}

function digestIn(record: VolumeRecord): string {
  return record.labels[LIST_LABEL] ?? originIn(record).digest;
}
