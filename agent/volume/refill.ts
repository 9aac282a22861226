// Makes a kept anonymous volume follow its service's image, as long as it holds exactly what an image put there. A label
// has the fingerprint of those files, so that moves and backups keep the two together.
// Invariant: a volume with any change stays whole. A file that was only added, such as SQLite's log, may belong to one
// from the image, so deciding per file could mix two versions of a database.

import { lstat, mkdir } from "node:fs/promises";
import { join, posix } from "node:path";
import { type ImageDirectory, type VolumeTool, syncFileSystem } from "../../native/index.ts";
import { errorText } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { isWithin } from "../../proto/base/path.ts";
import { kindOf } from "./backends.ts";
import type { VolumeCatalog } from "./catalog.ts";
import { isEmpty } from "./content.ts";
import { type Fingerprint, type Tree, fingerprintOf, matches } from "./fingerprint.ts";
import { DATA, type VolumeRecord } from "./record.ts";
import type { StagedCopies } from "./staging.ts";
import type { StoredVolume } from "./types.ts";

/** The image's ID and the three parts of the fingerprint, separated by spaces. */
const ORIGIN_LABEL = "tsswarm.anonymous.origin";

export interface Origin extends ImageDirectory {
  readonly imageId: string;
  /** Every path at which the container mounts something. */
  readonly targets: readonly string[];
}

interface RefillDeps {
  readonly catalog: VolumeCatalog;
  readonly staging: StagedCopies;
  readonly tool: VolumeTool;
  readonly logger: Logger;
}

/** Call its methods under the volume's lock. */
export class Refills {
  readonly #deps: RefillDeps;

  constructor(deps: RefillDeps) {
    this.#deps = deps;
  }

  /** Records the origin of a volume that was filled while it was anonymous, perhaps by 0.4.0. */
  async adopt(name: string, origin: () => Promise<Origin>, signal: AbortSignal): Promise<void> {
    const record = this.#deps.catalog.get(name)?.record;
    if (record !== undefined && !(ORIGIN_LABEL in record.labels)) await this.#record(record, origin, signal);
  }

  /** Call it before an empty volume is filled. With `isShared`, another container has the volume mounted. */
  async follow(
    { isShared, name, origin }: { readonly name: string; readonly origin: Origin; readonly isShared: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const { catalog, logger, staging } = this.#deps;
    const { path, record } = catalog.find(name);
    const [imageId, entries, listing = "", content = ""] = record.labels[ORIGIN_LABEL]?.split(" ") ?? [];
    if (imageId === origin.imageId || kindOf(record) !== "directory") return;
    if (await isEmpty(join(path, DATA))) return this.#record(record, () => Promise.resolve(origin), signal);
    if (imageId === undefined || isShared) return;
    // Replacing the directory would take the volume off a disk that was mounted or linked there.
    const [outer, inner] = await Promise.all([lstat(path), lstat(join(path, DATA))]);
    if (outer.dev !== inner.dev || !inner.isDirectory()) return;
    if (await matches(treeOf(path, origin), { entries: Number(entries) || 0, listing, content }, signal))
      await staging.createVolume((id) => this.#stage({ id, record, origin }, signal), signal);
    else logger.info("a volume keeps the files of an earlier image, because it has been changed", { volume: name });
  }

  /** The copy replaces the volume together with its record, so a crash leaves one version or the other. */
  async #stage(
    { id, origin, record }: { readonly id: string; readonly record: VolumeRecord; readonly origin: Origin },
    signal: AbortSignal,
  ): Promise<StoredVolume> {
    const { path } = await this.#deps.staging.staged(id, record);
    const fingerprint = await this.#copy(path, origin, signal);
    await syncFileSystem(path, signal);
    return { path, record: withOrigin(record, origin, fingerprint) };
  }

  /** It reads the image, because a task may have written to the volume already. */
  async #record(record: VolumeRecord, originOf: () => Promise<Origin>, signal: AbortSignal): Promise<void> {
    const { catalog, logger } = this.#deps;
    const path = catalog.temporary();
    try {
      const origin = await originOf();
      await mkdir(join(path, DATA), { recursive: true, mode: 0o755 });
      try {
        await catalog.save(withOrigin(record, origin, await this.#copy(path, origin, signal)));
      } finally {
        await catalog.discard(path);
      }
    } catch (error) {
      // Without an origin the volume counts as changed, which loses nothing.
      signal.throwIfAborted();
      logger.warn("failed to record the image's files in a volume", { volume: record.name, error: errorText(error) });
    }
  }

  async #copy(path: string, origin: Origin, signal: AbortSignal): Promise<Fingerprint> {
    const { catalog, tool } = this.#deps;
    const target = { data: join(path, DATA), beside: path, lasting: false, scratch: catalog.temporary() };
    await tool.fill(target, origin, signal);
    return fingerprintOf(treeOf(path, origin), signal);
  }
}

function treeOf(volumePath: string, { path, targets }: Origin): Tree {
  const inside = targets.map((target) => posix.resolve("/", target)).filter((target) => isWithin(target, path));
  return { root: join(volumePath, DATA), mountPoints: inside.map((target) => `/${posix.relative(path, target)}`) };
}

function withOrigin(record: VolumeRecord, { imageId }: Origin, print: Fingerprint): VolumeRecord {
  const origin = [imageId, print.entries, print.listing, print.content].join(" ");
  return { ...record, labels: { ...record.labels, [ORIGIN_LABEL]: origin } };
}
