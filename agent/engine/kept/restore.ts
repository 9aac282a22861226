// Restores standalone containers at daemon start. A stopped container costs two small reads. A failure to restore one
// affects neither the others nor the daemon.

import { mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import { errorText } from "../../../proto/base/errors.ts";
import { hasRecord } from "../../container/record.ts";
import { conflict, logged } from "../errors.ts";
import type { EngineParts } from "../parts.ts";
import { clearAway } from "./destroy.ts";
import { enlist } from "./enlist.ts";
import type { Life } from "./life.ts";
import { GONE, type Records, isWorthKeeping, readRecords } from "./records.ts";
import { keepVolumes } from "./volumes.ts";

export async function restoreContainers(parts: EngineParts): Promise<void> {
  const { making, network, signal } = parts;
  const lives: Life[] = [];
  for (const records of await readAll(parts)) lives.push(await takeUp(parts, records));
  const open = lives.filter(({ kept }) => kept.state.isRunning || hasRecord(kept.dir));
  await Promise.all(open.map((life) => making.run(() => adopt(life), signal)));
  const wired = open.filter(({ kept }) => kept.live.running !== undefined || kept.phase === "dead");
  await network
    .reconcile(new Set(wired.map(({ kept }) => kept.id)), signal)
    .catch(logged(parts, { id: "", what: "release the addresses of exited containers" }));
  // Oldest first, because a container is newer than those whose namespaces it joins.
  for (const life of lives.reverse()) await life.resume().catch(life.kept.logged("remove a container"));
}

/** Newest first. */
async function readAll(parts: EngineParts): Promise<readonly Records[]> {
  await mkdir(parts.dir, { recursive: true, mode: 0o700 });
  const all: Records[] = [];
  for (const id of await readdir(parts.dir)) {
    const dir = join(parts.dir, id);
    if (id.includes(GONE)) clearAway(parts, dir);
    if (!/^[0-9a-f]{64}$/.test(id)) continue;
    try {
      const records = readRecords(dir);
      if (records?.stored.id === id) all.push(records);
      else if (isWorthKeeping(dir))
        throw conflict(`its record is corrupt; its files remain in ${dir} until you delete that directory`);
      else clearAway(parts, dir);
    } catch (error) {
      logged(parts, { id, what: "restore a container" })(error);
    }
  }
  return all.sort((a, b) => b.stored.createdAtMs - a.stored.createdAtMs);
}

async function takeUp(parts: EngineParts, { state, stored: read }: Records): Promise<Life> {
  const { directory } = parts;
  // A power failure can bring back a removed container whose name a newer one has taken.
  const stored = directory.isFree(read.name) ? read : { ...read, name: `${read.id}_${read.name}` };
  directory.claimName(stored);
  directory.countImage(stored.imageId, 1);
  keepVolumes(parts, stored, { hasEnded: !state.isRunning });
  if (stored.isOfBuild) return enlist(parts, { stored, state }, {});
  const image = await parts
    .image(stored.imageId)
    .catch(logged(parts, { id: stored.id, what: "find a container's image" }));
  return enlist(parts, { stored, state }, image?.config.config ?? {});
}

/** A container whose shim does not respond may still be running, so it is marked dead and not started again. */
async function adopt(life: Life): Promise<void> {
  try {
    await life.adopt();
  } catch (error) {
    life.kept.logged("determine whether a container is running")(error);
    life.kept.note({ error: errorText(error) });
    life.kept.phase = "dead";
  }
}
