// Makes a kept anonymous volume follow its service's image (merge.ts). The list of the image's files is stored beside the
// data. A label has its digest, so that moves and backups keep track of which image the data belongs to.
// Invariant: a task never starts with an earlier image's version of a file. If that cannot be arranged, it fails.

import { lstat, mkdir, rm } from "node:fs/promises";
import { join, posix } from "node:path";
import { type ImageDirectory, type VolumeTool, syncFileSystem } from "../../native/index.ts";
import { type SwarmError, errorText, preconditionError } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { isWithin } from "../../proto/base/path.ts";
import { type Reason, because } from "../../proto/base/reason.ts";
import { shortList } from "../../proto/base/text.ts";
import { kindOf } from "./backends.ts";
import type { VolumeCatalog } from "./catalog.ts";
import { exists, isEmpty } from "./content.ts";
import { type ImageFiles, digestOf, listFiles, listPath, readList, writeList } from "./image-files.ts";
import { applyMerge, asRollback, planMerge } from "./merge.ts";
import { DATA, type VolumeRecord } from "./record.ts";
import type { StagedCopies } from "./staging.ts";
import type { StoredVolume } from "./types.ts";

/** The digest of the files, and the IDs of the current image and of those before it, separated by spaces. */
const ORIGIN_LABEL = "tsswarm.anonymous.origin";
const IMAGES_MAX = 10;
const FILES_SHOWN_MAX = 3;

export interface Origin extends ImageDirectory {
  readonly imageId: string;
  /** Every path at which the container mounts something. */
  readonly targets: readonly string[];
  /** Other services have the volume through `volumes_from`, so it cannot be discarded with its task. */
  readonly isInherited?: boolean | undefined;
  /** The container only tests whether its task could start, perhaps while the previous one runs. */
  readonly isTrial?: boolean | undefined;
}

interface RefillDeps {
  readonly catalog: VolumeCatalog;
  readonly staging: StagedCopies;
  readonly tool: VolumeTool;
  readonly logger: Logger;
}

/** A temporary copy of the image's directory. */
interface Unpacked {
  readonly origin: Origin;
  readonly root: string;
  readonly files: ImageFiles;
}

/** Call its methods under the volume's lock. */
export class Refills {
  readonly #deps: RefillDeps;

  constructor(deps: RefillDeps) {
    this.#deps = deps;
  }

  /** Records the origin of a volume that was filled while it was anonymous, perhaps by 0.4.0. */
  async adopt(name: string, origin: () => Promise<Origin>, signal: AbortSignal): Promise<void> {
    const volume = this.#deps.catalog.get(name);
    if (volume !== undefined && kindOf(volume.record) === "directory" && !(ORIGIN_LABEL in volume.record.labels))
      await this.#record(volume, origin, signal);
  }

  /**
   * Call it before an empty volume is filled. With `isShared`, another container has the volume mounted. Throws
   * FailedPrecondition, and changes nothing, if the volume cannot get the image's files.
   */
  async follow(
    { isShared, name, origin }: { readonly name: string; readonly origin: Origin; readonly isShared: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const volume = this.#deps.catalog.find(name);
    const { path, record } = volume;
    if (kindOf(record) !== "directory") return;
    const { digest, images } = originIn(record);
    if (images[0] === origin.imageId && (await exists(listPath({ path, digest })))) return;
    if ((images[0] ?? origin.imageId) === origin.imageId || (await isEmpty(join(path, DATA))))
      return this.#record(volume, () => Promise.resolve(origin), signal);
    await this.#unpacked(origin, (image) => this.#merge(volume, { image, isShared }, signal), signal);
  }

  async #merge(
    volume: StoredVolume,
    { image, isShared }: { readonly image: Unpacked; readonly isShared: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const { staging, tool } = this.#deps;
    const { path, record } = volume;
    const { files: after, origin } = image;
    const { digest, images } = originIn(record);
    const fail = (why: string, reason?: Reason): SwarmError =>
      preconditionError(cannotFollow(record, origin, why), reason);
    // The list does not move with the data, and the first task on the new node may already have another image.
    const before = (await readList({ path, digest })) ?? [after, new Map()].find((each) => digestOf(each) === digest);
    if (before === undefined) throw fail(`it was moved or restored, and must first be used with image ${images[0]}`);
    const root = join(path, DATA);
    const planned = await planMerge({ before, after, root, mountPoints: mountPointsOf(origin) }, signal);
    const plan = images.includes(origin.imageId) ? asRollback(planned, after) : planned;
    const conflicts = plan.conflicts.map((each) => origin.path + Buffer.from(each, "latin1").toString());
    if (conflicts.length > 0)
      throw fail(`both a task and the image have changed ${shortList(conflicts, FILES_SHOWN_MAX)}`);
    // Replacing the directory would take the volume off a disk that was mounted or linked there.
    const [outer, inner] = await Promise.all([lstat(path), lstat(root)]);
    if (plan.steps.length > 0 && (outer.dev !== inner.dev || !inner.isDirectory()))
      throw fail(`${root} is a mount point or a symlink`);
    if (origin.isTrial === true) return;
    if (plan.steps.length === 0) return this.#save(volume, image);
    if (isShared) throw fail("another container is running on it, and must stop first", because("volume-in-use"));
    // The copy replaces the volume together with its record, so a crash leaves one version or the other.
    await staging.createVolume(async (id) => {
      const { path: staged } = await staging.staged(id, record);
      await tool.run(["copy", join(staged, DATA), root, "1"], signal);
      await applyMerge(plan, { image: image.root, root: join(staged, DATA) }, signal);
      await writeList(staged, after);
      await syncFileSystem(staged, signal);
      return { path: staged, record: withOrigin(record, image) };
    }, signal);
  }

  /** It reads the image, because a task may have written to the volume already. */
  async #record(volume: StoredVolume, origin: () => Promise<Origin>, signal: AbortSignal): Promise<void> {
    try {
      await this.#unpacked(await origin(), (image) => this.#save(volume, image), signal);
    } catch (error) {
      // The volume suits this task, and the next one tries again.
      signal.throwIfAborted();
      const fields = { volume: volume.record.name, error: errorText(error) };
      this.#deps.logger.warn("failed to record the image's files in a volume", fields);
    }
  }

  async #save({ path, record }: StoredVolume, image: Unpacked): Promise<void> {
    const { digest } = originIn(record);
    await writeList(path, image.files);
    const saved = await this.#deps.catalog.save(withOrigin(record, image));
    if (originIn(saved.record).digest !== digest) await rm(listPath({ path, digest }), { force: true });
  }

  async #unpacked(origin: Origin, use: (image: Unpacked) => Promise<void>, signal: AbortSignal): Promise<void> {
    const { catalog, tool } = this.#deps;
    const beside = catalog.temporary();
    const root = join(beside, DATA);
    await mkdir(root, { recursive: true, mode: 0o755 });
    try {
      await tool.fill({ data: root, beside, lasting: false, scratch: catalog.temporary() }, origin, signal);
      await use({ origin, root, files: await listFiles(root, signal) });
    } finally {
      await catalog.discard(beside);
    }
  }
}

function cannotFollow({ name }: VolumeRecord, { isInherited, path }: Origin, why: string): string {
  const renew =
    isInherited === true
      ? `to delete it and use the image's files, run "tsswarm down" and "tsswarm volume rm --cluster ${name}" first`
      : "to leave it behind and use the image's files, with --anonymous-volumes discard (x-tsswarm.anonymous_volumes)";
  return (
    `volume ${name} cannot get the new image's files: ${why}. To keep the volume as it is, update with ` +
    `--mount-add dst=${path},volume-nocopy (in a stack file, volume.nocopy); ${renew}`
  );
}

function mountPointsOf({ path, targets }: Origin): readonly string[] {
  const inside = targets.map((target) => posix.resolve("/", target)).filter((target) => isWithin(target, path));
  return inside.map((target) => `/${posix.relative(path, target)}`);
}

function originIn({ labels }: VolumeRecord): { readonly digest: string; readonly images: readonly string[] } {
  const [digest = "", ...images] = labels[ORIGIN_LABEL]?.split(" ") ?? [];
  return { digest, images };
}

/** A rollback forgets the later images, so that returning to one of them is checked like any update. */
function withOrigin(record: VolumeRecord, { files, origin: { imageId } }: Unpacked): VolumeRecord {
  const { images } = originIn(record);
  const lineage = [imageId, ...images.slice(images.indexOf(imageId) + 1)].slice(0, IMAGES_MAX);
  return { ...record, labels: { ...record.labels, [ORIGIN_LABEL]: [digestOf(files), ...lineage].join(" ") } };
}
