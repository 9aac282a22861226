// Creates a volume unless it exists: empty, from a seed or through a plugin.

import type { Logger } from "../../proto/base/log.ts";
import { checkDriverOptions, checkVolumeDriver, isPlugin } from "../../proto/model/volume/drivers.ts";
import { FILE_LABEL } from "../../proto/model/volume/bound-file.ts";
import { hasGrowthOption } from "../../proto/model/volume/sized.ts";
import { ANONYMOUS_LABEL } from "../../proto/model/volume/volume.ts";
import { isExternal } from "./backends.ts";
import { VolumeCatalog } from "./catalog.ts";
import { exists } from "./content.ts";
import type { VolumePlugins } from "./plugins/plugins.ts";
import { type VolumeRequest, type VolumeUse, checkSameDriver, mayBeOnPlugin } from "./request.ts";
import type { SeedDeps } from "./seed.ts";
import type { StagedCopies } from "./staging.ts";
import type { StoredVolume } from "./types.ts";
import { CHANGE_LABEL } from "../../proto/model/volume/directory.ts";

interface EnsureDeps {
  readonly catalog: VolumeCatalog;
  readonly logger: Logger;
  readonly volumes: SeedDeps["volumes"] & {
    readonly plugins: VolumePlugins | undefined;
    readonly staging: StagedCopies;
  };
}

/** Call it under the volume's lock. As in Docker, an existing volume keeps its labels and options. */
export async function ensureVolume(
  deps: EnsureDeps,
  { containerId, request }: { readonly request: VolumeRequest & Partial<VolumeUse>; readonly containerId: string },
  signal: AbortSignal,
): Promise<StoredVolume> {
  const { catalog, volumes } = deps;
  const { change, driver, labels, name, options, seed, slotMount, usedBy } = request;
  checkVolumeDriver(driver);
  // The directory may have vanished since the last rescan.
  const known = catalog.get(name);
  if (known !== undefined && !(await exists(known.path))) await catalog.reread(name);
  const existing = catalog.get(name);
  if (existing !== undefined) {
    checkSameDriver(existing.record, driver);
    // The plugin may have lost it, or it was removed through another node.
    if (isPlugin(driver)) await (await catalog.backends.of(existing.record)).create(existing, signal);
    return existing;
  }
  // A task that restarts needs its anonymous volumes and private copies, and must not be harmed for the trash's sake.
  const isNewStorage = !(
    ANONYMOUS_LABEL in labels ||
    FILE_LABEL in labels ||
    isPlugin(driver) ||
    isExternal({ options })
  );
  if (isNewStorage && catalog.trash.list().length > 0)
    await (await import("./trash/usage.ts")).checkRoomBesideTrash(catalog.trash, name);
  const fields = {
    name,
    labels,
    options,
    containerId,
    ...(usedBy && { usedBy }),
    ...(slotMount !== undefined && { slotMount }),
  };
  const awaitsLimit = request.stack !== undefined;
  if (seed !== undefined) {
    const { stageSeed } = await import("./seed.ts");
    const template = { ...fields, labels: { ...labels, ...(change && { [CHANGE_LABEL]: String(change.atMs) }) } };
    return volumes.staging.createVolume(
      (id) => stageSeed({ volumes }, { id, seed, template, awaitsLimit }, signal),
      signal,
    );
  }
  if (isPlugin(driver)) {
    checkDriverOptions(driver, options);
    return catalog.create({ ...fields, driver }, signal);
  }
  if (hasGrowthOption(options)) {
    const { imageDirectoryBytes, withChosenSize } = await import("./btrfs/auto/first-size.ts");
    // A quota has not counted the image's files, so the volume grows for them once it has its limit.
    const dataBytes = awaitsLimit ? 0 : await imageDirectoryBytes(request.image, signal);
    const filling = { name, options, awaitsLimit, dataBytes };
    return catalog.create({ ...fields, options: await withChosenSize(volumes.staging, filling) }, signal);
  }
  const owner = mayBeOnPlugin(request) ? await ownerOf(deps, name, signal) : undefined;
  return catalog.create(owner === undefined ? fields : { ...fields, driver: owner }, signal);
}

async function ownerOf(
  { logger, volumes }: EnsureDeps,
  name: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const owner = await volumes.plugins?.ownerOf(name, signal);
  const plugins = volumes.plugins?.silent().join(", ") ?? "";
  if (owner === undefined && plugins !== "")
    logger.warn("creating a local volume while plugins do not respond", { volume: name, plugins });
  return owner;
}
