// A volume "data" that has the list of an image's files.

import { ORIGIN_LABEL, digestOf, originIn, readList, writeList } from "../../../agent/volume/image-files.ts";
import type { LocalVolumes } from "../../../agent/volume/local.ts";
import type { FileList } from "../../../proto/model/volume/file-list.ts";

export async function recordList(volumes: LocalVolumes, name: string, signal: AbortSignal): Promise<FileList> {
  const files = new Map([[name, { mode: 0o644, uid: 0, gid: 0, content: "hash" }]]);
  const labels = { [ORIGIN_LABEL]: `${digestOf(files)} sha256:v1` };
  await volumes.remove("data", signal);
  await volumes.create({ name: "data", driver: "", labels, options: {} }, signal);
  await writeList(volumes.copies.find("data").path, files);
  return files;
}

export function listOf(volumes: LocalVolumes, volume: string): Promise<FileList | undefined> {
  const { path, record } = volumes.copies.find(volume);
  return readList({ path, digest: originIn(record).digest });
}
