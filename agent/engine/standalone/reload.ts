// Reloads standalone containers at daemon start. A stopped container costs two small reads. A failure to reload one
// affects neither the others nor the daemon.

import { mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import { errorText, preconditionError } from "../../../proto/base/errors.ts";
import { hasRecord } from "../../container/record.ts";
import { logFailure } from "../errors.ts";
import type { EngineDeps } from "../deps.ts";
import { removeInBackground } from "./destroy.ts";
import { countImages } from "./images.ts";
import { registerContainer } from "./register.ts";
import type { Lifecycle } from "./lifecycle.ts";
import { REMOVED_SUFFIX, type Records, isWorthKeeping, readRecords } from "./records.ts";
import { retainVolumes } from "./volumes.ts";

export async function reloadContainers(deps: EngineDeps): Promise<void> {
  const { making, network, signal } = deps;
  const lives: Lifecycle[] = [];
  for (const records of await readAll(deps)) lives.push(await restoreOne(deps, records));
  const open = lives.filter(({ kept }) => kept.state.isRunning || hasRecord(kept.dir));
  await Promise.all(open.map((life) => making.run(() => adopt(life), signal)));
  const attached = open.filter(({ kept }) => kept.live.running !== undefined || kept.phase === "dead");
  await network
    .reconcile(new Set(attached.map(({ kept }) => kept.id)), signal)
    .catch(logFailure(deps, { id: "", what: "release the addresses of exited containers" }));
  // Oldest first, because a container is newer than those whose namespaces it joins.
  for (const life of lives.reverse()) await life.resume().catch(life.kept.logged("remove a container"));
}

/** Newest first. */
async function readAll(deps: EngineDeps): Promise<readonly Records[]> {
  await mkdir(deps.dir, { recursive: true, mode: 0o700 });
  const all: Records[] = [];
  for (const id of await readdir(deps.dir)) {
    const dir = join(deps.dir, id);
    if (id.includes(REMOVED_SUFFIX)) removeInBackground(deps, dir);
    if (!/^[0-9a-f]{64}$/.test(id)) continue;
    try {
      const records = readRecords(dir);
      if (records?.stored.id === id) all.push(records);
      else if (isWorthKeeping(dir))
        throw preconditionError(`its record is corrupt; its files remain in ${dir} until you delete that directory`);
      else removeInBackground(deps, dir);
    } catch (error) {
      logFailure(deps, { id, what: "restore a container" })(error);
    }
  }
  return all.sort((a, b) => b.stored.createdAtMs - a.stored.createdAtMs);
}

async function restoreOne(deps: EngineDeps, { state, stored: read }: Records): Promise<Lifecycle> {
  const { directory } = deps;
  // A power failure can bring back a removed container whose name a newer one has taken.
  const stored = directory.isFree(read.name) ? read : { ...read, name: `${read.id}_${read.name}` };
  directory.claimName(stored);
  countImages(deps, stored, 1);
  retainVolumes(deps, stored, { hasEnded: !state.isRunning });
  if (stored.isOfBuild) return registerContainer(deps, { stored, state }, {});
  const image = await deps
    .image(stored.imageId)
    .catch(logFailure(deps, { id: stored.id, what: "find a container's image" }));
  return registerContainer(deps, { stored, state }, image?.config.config ?? {});
}

/** A container whose shim does not respond may still be running, so it is marked dead and not started again. */
async function adopt(life: Lifecycle): Promise<void> {
  try {
    await life.adopt();
  } catch (error) {
    life.kept.logged("determine whether a container is running")(error);
    life.kept.note({ error: errorText(error) });
    life.kept.phase = "dead";
  }
}
