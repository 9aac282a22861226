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
import { isExternal, kindOf } from "./backends.ts";
import type { SizedVolumes } from "./btrfs/sized-volumes.ts";
import type { VolumeCatalog } from "./catalog.ts";
import { exists, isEmpty } from "./content.ts";
import { ORIGIN_LABEL, digestOf, listFiles, listPath, originIn, readList, writeList } from "./image-files.ts";
import { type MergePlan, applyMerge, asRollback, imageVolume, planMerge } from "./merge.ts";
import { DATA, type VolumeRecord } from "./record.ts";
import { RENEWAL_LABEL, type StagedCopies } from "./staging.ts";
import type { Renewal, Sharing, StoredVolume } from "./types.ts";
import { mayHaveFilled } from "./unknown-origin.ts";
import type { FileList } from "../../proto/model/volume/file-list.ts";

const IMAGES_MAX = 10;
const FILES_SHOWN_MAX = 3;
/** With this list, a merge adds the files that the volume lacks, and any that differs is a conflict. */
const NO_FILES: FileList = new Map();
/** The digest for an image whose files could not be listed. */
const UNLISTED = "-";

export interface Origin extends ImageDirectory {
  readonly imageId: string;
  /** Every path at which the container mounts something. */
  readonly targets: readonly string[];
  /** Other services have the volume through `volumes_from`, so it cannot be discarded with its task. */
  readonly isInherited?: boolean | undefined;
  /** The container only tests whether its task could start, perhaps while the previous one runs. */
  readonly isTrial?: boolean | undefined;
  readonly renewal?: Renewal | undefined;
}

interface RefillDeps {
  readonly catalog: VolumeCatalog;
  readonly staging: StagedCopies;
  readonly sized: () => Promise<SizedVolumes>;
  readonly tool: VolumeTool;
  readonly logger: Logger;
}

/** A temporary copy of the image's directory. */
interface Unpacked {
  readonly origin: Origin;
  readonly root: string;
  readonly files: FileList;
}

/** Call its methods under the volume's lock. */
export class Refills {
  readonly #deps: RefillDeps;

  constructor(deps: RefillDeps) {
    this.#deps = deps;
  }

  /**
   * Records the image of a container that has the volume. Without `isOwn`, the volume is older than the container, so
   * it may have an earlier image's files, which 0.4.0 never replaced.
   */
  async adopt(
    { isOwn, name, origin }: { readonly name: string; readonly isOwn: boolean; readonly origin: () => Promise<Origin> },
    signal: AbortSignal,
  ): Promise<void> {
    const volume = this.#deps.catalog.get(name);
    if (volume === undefined || isExternal(volume.record) || ORIGIN_LABEL in volume.record.labels) return;
    await this.#record(volume, { origin: await origin(), isExact: isOwn }, signal);
  }

  /**
   * Call it before an empty volume is filled. Throws FailedPrecondition, and changes nothing, if the volume cannot get
   * the image's files.
   */
  async follow(
    { name, origin, ...sharing }: Sharing & { readonly name: string; readonly origin: Origin },
    signal: AbortSignal,
  ): Promise<void> {
    if ((await this.#renew({ name, origin, ...sharing }, signal)) && origin.isTrial === true) return;
    const volume = this.#deps.catalog.find(name);
    const { path, record } = volume;
    if (isExternal(record)) return;
    const { digest, images } = originIn(record);
    const isSame = images[0] === origin.imageId;
    if (isSame && (digest === digestOf(NO_FILES) || (await exists(listPath({ path, digest }))))) return;
    if (isSame || (await isEmpty(join(path, DATA)))) return this.#record(volume, { origin, isExact: true }, signal);
    await this.#unpacked(origin, (image) => this.#merge(volume, { image, ...sharing }, signal), signal);
  }

  /** Returns whether the task gets other data than the volume had. */
  async #renew(
    { name, origin, ...sharing }: Sharing & { readonly name: string; readonly origin: Origin },
    signal: AbortSignal,
  ): Promise<boolean> {
    const { isTrial = false, renewal } = origin;
    const volume = this.#deps.catalog.find(name);
    if (renewal === undefined || (renewal.id === "" && !(RENEWAL_LABEL in volume.record.labels))) return false;
    const { followRenewal } = await import("./renew.ts");
    return followRenewal(this.#deps, { ...sharing, isTrial, renewal, volume }, signal);
  }

  async #merge(
    volume: StoredVolume,
    { blocker, image, isShared }: Sharing & { readonly image: Unpacked },
    signal: AbortSignal,
  ): Promise<void> {
    const { catalog, staging, tool } = this.#deps;
    const { path, record } = volume;
    const { files: after, origin } = image;
    const { images } = originIn(record);
    const fail = (why: string, reason?: Reason): SwarmError =>
      preconditionError(cannotFollow(record, origin, why), reason);
    const before = await earlierFiles(volume, after);
    if (before === undefined)
      throw fail(`its list of files is missing, so it must first be used with image ${images[0]}`);
    const root = join(path, DATA);
    const planned = await planFor(volume, { before, image }, signal);
    const plan = images.includes(origin.imageId) ? asRollback(planned, after) : planned;
    const conflicts = plan.conflicts.map((each) => origin.path + Buffer.from(each, "latin1").toString());
    if (conflicts.length > 0) {
      const cause =
        before.size === 0
          ? "a task or an earlier image left another version of"
          : "both a task and the image have changed";
      throw fail(`${cause} ${shortList(conflicts, FILES_SHOWN_MAX)}`);
    }
    const isSized = kindOf(record) === "sized";
    // Replacing the directory would take the volume off a disk that was mounted or linked there.
    const [outer, inner] = await Promise.all([lstat(path), lstat(root)]);
    if (plan.steps.length > 0 && !isSized && (outer.dev !== inner.dev || !inner.isDirectory()))
      throw fail(`${root} is a mount point or a symlink`);
    if (plan.steps.length > 0 && blocker !== undefined)
      throw preconditionError(
        `volume ${record.name} cannot get the new image's files while ${blocker} uses it: try again when that has ended`,
      );
    if (origin.isTrial === true) return;
    if (plan.steps.length === 0) return this.#save(volume, image);
    if (isShared) throw fail("another container is running on it, and must stop first", because("volume-in-use"));
    const merged = withOrigin(record, origin, digestOf(after));
    if (isSized) {
      const { mergeInPlace } = await import("./btrfs/in-place/merge.ts");
      await catalog.displaceEarlier(path);
      await writeList(path, after);
      return mergeInPlace(this.#deps, { plan, image: image.root, record: merged }, signal);
    }
    // The copy replaces the volume together with its record, so a crash leaves one version or the other.
    await staging.createVolume(async (id) => {
      const { path: staged } = await staging.staged(id, record);
      await tool.run(["copy", join(staged, DATA), root, "1"], signal);
      await applyMerge(plan, { image: image.root, root: join(staged, DATA) }, signal);
      await writeList(staged, after);
      await syncFileSystem(staged, signal);
      return { path: staged, record: merged };
    }, signal);
  }

  /** It reads the image, because a task may have written to the volume already. */
  async #record(
    volume: StoredVolume,
    { isExact, origin }: { readonly origin: Origin; readonly isExact: boolean },
    signal: AbortSignal,
  ): Promise<void> {
    const { catalog, logger } = this.#deps;
    const save = async (image: Unpacked): Promise<void> => {
      const plan = isExact ? undefined : await planFor(volume, { before: NO_FILES, image }, signal);
      const isOrigin = plan === undefined || (await mayHaveFilled(image, { plan, volume }));
      await this.#save(volume, isOrigin ? image : { ...image, files: NO_FILES });
    };
    try {
      await this.#unpacked(origin, save, signal);
    } catch (error) {
      // The volume suits this image, whose next task tries again. Another image must not pass for its origin meanwhile.
      signal.throwIfAborted();
      const { record } = volume;
      logger.warn("failed to record the image's files in a volume", { volume: record.name, error: errorText(error) });
      if (originIn(record).images[0] !== origin.imageId)
        await catalog.save(withOrigin(record, origin, isExact ? UNLISTED : digestOf(NO_FILES)));
    }
  }

  async #save({ path, record }: StoredVolume, { files, origin }: Unpacked): Promise<void> {
    const { digest } = originIn(record);
    await writeList(path, files);
    const saved = await this.#deps.catalog.save(withOrigin(record, origin, digestOf(files)));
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

/** Returns undefined if the list was left behind, as by a failover. */
async function earlierFiles({ path, record }: StoredVolume, after: FileList): Promise<FileList | undefined> {
  const { digest } = originIn(record);
  if (digest === "" || digest === UNLISTED) return NO_FILES;
  return (await readList({ path, digest })) ?? [NO_FILES, after].find((each) => digestOf(each) === digest);
}

function planFor(
  { path }: StoredVolume,
  { before, image: { files: after, origin } }: { readonly before: FileList; readonly image: Unpacked },
  signal: AbortSignal,
): Promise<MergePlan> {
  return planMerge(
    { before, after, reader: imageVolume(join(path, DATA), signal), mountPoints: mountPointsOf(origin) },
    signal,
  );
}

function cannotFollow({ name }: VolumeRecord, { isInherited, path }: Origin, why: string): string {
  const renew =
    `to delete its data and use the image's files, run "tsswarm up --renew-anon-volumes"` +
    (isInherited === true ? "" : ", or without up use --anonymous-volumes discard (x-tsswarm.anonymous_volumes)");
  return (
    `volume ${name} cannot get the new image's files: ${why}. To keep the volume as it is, update with ` +
    `--mount-add dst=${path},volume-nocopy (in a stack file, volume.nocopy); ${renew}`
  );
}

function mountPointsOf({ path, targets }: Origin): readonly string[] {
  const inside = targets.map((target) => posix.resolve("/", target)).filter((target) => isWithin(target, path));
  return inside.map((target) => `/${posix.relative(path, target)}`);
}

/** A rollback forgets the later images, so that returning to one of them is checked like any update. */
function withOrigin(record: VolumeRecord, { imageId }: Origin, digest: string): VolumeRecord {
  const { images } = originIn(record);
  const lineage = [imageId, ...images.slice(images.indexOf(imageId) + 1)].slice(0, IMAGES_MAX);
  return { ...record, labels: { ...record.labels, [ORIGIN_LABEL]: [digest, ...lineage].join(" ") } };
}
