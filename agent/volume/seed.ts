// Fills a volume from a seed. The files go into a staged copy, so that no volume ever has only some of them.

import { join } from "node:path";
import { type VolumeTool, syncFileSystem } from "../../native/index.ts";
import { assert } from "../../proto/base/assert.ts";
import { isSwarmError, preconditionError, rewrap } from "../../proto/base/errors.ts";
import type { MountedImage } from "../../proto/gen/specs.ts";
import { LIST_LABEL, SEED_LABEL } from "../../proto/model/volume/directory.ts";
import { hasGrowthOption, sizedOptions } from "../../proto/model/volume/sized.ts";
import { countContents } from "./backup/contents.ts";
import { restoredVolume } from "./backup/manifest.ts";
import type { RoomDeps } from "./backup/room.ts";
import { type Filling, imageDirectoryBytes, withChosenSize } from "./btrfs/auto/first-size.ts";
import { DATA } from "./record.ts";
import { type VolumeSeed, checkStack } from "./request.ts";
import type { JobHandler, StoredVolume, VolumeCopies, VolumeTemplate } from "./types.ts";
import { digestOf, writeList } from "./image-files.ts";
import { listOfSeed } from "./sent/lists.ts";

export interface SeedDeps {
  readonly volumes: RoomDeps & { readonly copies: VolumeCopies; readonly tool: VolumeTool };
}

/** Returns the layers of a seed's image, which it fetches if needed. */
export type FetchSeed = (seed: MountedImage, signal: AbortSignal) => Promise<readonly string[]>;

interface Seeding extends Pick<Filling, "awaitsLimit"> {
  readonly id: string;
  readonly seed: VolumeSeed;
  readonly template: VolumeTemplate;
}

/** Discards what an interrupted attempt left. The copy is on disk, but is not marked complete. */
export async function stageSeed(
  { volumes }: SeedDeps,
  { awaitsLimit, id, seed, template }: Seeding,
  signal: AbortSignal,
): Promise<StoredVolume> {
  const { staging } = volumes;
  const { files, layers, subpath } = seed;
  const { labels, name } = template;
  try {
    if (layers === undefined) throw preconditionError("the volume was removed while the task was being prepared");
    const list = await listOfSeed(layers[0] ?? "", signal);
    if (list.isPartial)
      throw preconditionError('the last deploy sent only edits: restore a backup, or run "tsswarm up"');
    const sent = new Map(list.files);
    await staging.remove(id, signal);
    const image = { layers, path: `/${subpath}` };
    const dataBytes = hasGrowthOption(template.options) ? await imageDirectoryBytes(image, signal) : 0;
    const options = await withChosenSize(staging, { ...template, dataBytes, awaitsLimit });
    const staged = await staging.staged(id, {
      name,
      options,
      labels: { ...labels, [SEED_LABEL]: files?.content ?? "", [LIST_LABEL]: digestOf(sent) },
    });
    await writeList(staged.path, sent);
    const data = join(staged.path, DATA);
    const isSized = sizedOptions(options) !== undefined;
    if (isSized) await (await volumes.sized()).emptyStaged(staged, signal);
    else
      for (const layer of layers)
        await staging.checkSpace((await countContents(layer, signal)).allocatedBytes, `volume ${name}`);
    const target = { data, beside: isSized ? data : staged.path, lasting: false, scratch: staging.temporary() };
    await volumes.tool.fill(target, image, signal);
    await syncFileSystem(data, signal);
    return staged;
  } catch (error) {
    if (signal.aborted || !isSwarmError(error)) throw error;
    throw rewrap(error, `cannot fill volume ${name} from ${files?.path ?? "its seed"}: ${error.message}`);
  }
}

/** The restore job whose source is a seed. The volume keeps its labels and its size. */
export function replaceHandler(deps: SeedDeps & { readonly fetchSeed: FetchSeed }): JobHandler {
  const { copies, staging } = deps.volumes;
  return {
    async run({ job, signal }) {
      const work = job.work?.$case === "restore" ? job.work.value : undefined;
      assert(work?.seed !== undefined, "the replace handler gets only restore jobs with a seed");
      // After a restart, the leader may already be activating it.
      if (await staging.isComplete(work.stagedId)) return {};
      const { record } = copies.find(job.volume);
      checkStack(record, work.seed.files?.stack ?? "");
      const seed = { ...work.seed, layers: await deps.fetchSeed(work.seed, signal) };
      await stageSeed(deps, { id: work.stagedId, seed, template: restoredVolume(job.volume, record, work) }, signal);
      await staging.complete(work.stagedId);
      return {};
    },
  };
}
