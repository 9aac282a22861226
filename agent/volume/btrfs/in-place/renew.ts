// Renews an anonymous volume with a size, and undoes that (../../renew.ts). The volume keeps its file system, which its
// replicas and its lease depend on, so the outgoing data is copied into a plain directory.

import { rename } from "node:fs/promises";
import { join } from "node:path";
import type { VolumeTool } from "../../../../native/index.ts";
import { syncDirectory } from "../../../../proto/base/durable.ts";
import { countContents } from "../../backup/contents.ts";
import { packList, unpackList } from "../../carried-list.ts";
import { DATA, EARLIER, type VolumeRecord } from "../../record.ts";
import { assemble } from "../../trash/files.ts";
import type { StoredVolume, VolumeStaging } from "../../types.ts";
import { spaceFor } from "../auto/first-size.ts";
import { type RewriteDeps, rewriteVolume } from "./rewrite.ts";

export interface RenewDeps extends RewriteDeps {
  readonly staging: VolumeStaging;
  readonly tool: VolumeTool;
}

/** Empties the volume and gives it the record's labels. Its data becomes the earlier copy, which must not exist. */
export function renewInPlace(deps: RenewDeps, { labels, name }: VolumeRecord, signal: AbortSignal): Promise<void> {
  const volume = deps.catalog.find(name);
  const change = async (): Promise<void> => {
    await rename(await copyOut(deps, volume, signal), join(volume.path, EARLIER));
    await syncDirectory(volume.path);
  };
  return rewriteVolume(deps, { name, labels, base: "nothing", change }, signal);
}

/** Gives the volume the data of its earlier copy, and the record's labels. Its own data goes to the trash. */
export async function restoreInPlace(deps: RenewDeps, record: VolumeRecord, signal: AbortSignal): Promise<void> {
  const { catalog, tool } = deps;
  const { labels, name } = record;
  const volume = catalog.find(name);
  const earlier = { record, path: join(volume.path, EARLIER) };
  const incoming = join(earlier.path, DATA);
  const change = async (data: string): Promise<void> => {
    await tool.run(["copy", data, incoming, "0"], signal);
    await copyList({ from: earlier, to: volume });
    await catalog.displace(await copyOut(deps, volume, signal));
  };
  await rewriteVolume(deps, { name, labels, base: "nothing", incoming, change }, signal);
  await catalog.discard(earlier.path);
}

/** Returns the directory of a temporary plain volume with the same files. */
async function copyOut(
  { catalog, staging, tool }: RenewDeps,
  volume: StoredVolume,
  signal: AbortSignal,
): Promise<string> {
  const from = join(volume.path, DATA);
  const { allocatedBytes, entries } = await countContents(from, signal);
  await staging.checkSpace(spaceFor({ bytes: allocatedBytes, entries }), `a copy of volume ${volume.record.name}`);
  const copy = await assemble(catalog, volume.record, async (data) => {
    await tool.run(["copy", data, from, "0"], signal);
  });
  await copyList({ from: volume, to: copy });
  return copy.path;
}

async function copyList({ from, to }: Readonly<Record<"from" | "to", StoredVolume>>): Promise<void> {
  const list = await packList(from);
  if (list !== undefined) await unpackList(list, to);
}
