// Collects, for a backup of the cluster's state, the images that services need and no registry is known to have.

import { shortList } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { MissingImage } from "../../../proto/gen/backups.ts";
import { normalizeArchitecture } from "../../../proto/model/image/architecture.ts";
import type { BackupImage, ExportedImages, ImageExporter } from "../../../proto/model/image/backup.ts";
import type { ImageNeed } from "../../../proto/model/image/needs.ts";
import { repositoryOfImage, tagOfImage } from "../../../proto/model/image/reference.ts";
import { imageDigestOf, imageWithDigest } from "../../../proto/model/image/service-image.ts";
import { shortBackupId } from "../../../proto/model/volume/backup-health.ts";
import { imageNeeds } from "../../persistence/store/image-needs.ts";
import { type OpenBackup, type PreviousBackup, lastCopies, loadLastCopies } from "./earlier-backups.ts";
import { localNames } from "./names.ts";
import { type TransferDeps, awaitReports, transferImage } from "./transfer.ts";

export interface BackupImagesDeps extends TransferDeps {
  /** The leader's node, and its images. */
  readonly nodeId: string;
  readonly exporter: ImageExporter;
}

export interface IncludedImages {
  readonly exported?: Pick<ExportedImages, "catalog" | "dir">;
  readonly missingImages: readonly MissingImage[];
  readonly warnings: readonly WarningText[];
}

export interface ImagesRequest<T> {
  readonly use: (included: IncludedImages) => Promise<T>;
  /** The destination's latest backup of the state. */
  readonly previous: PreviousBackup | undefined;
  readonly open: OpenBackup;
  /** Encrypts project files. */
  readonly filesKey: string;
}

/** Bounds the warnings, which are stored. */
const NAMED_MAX = 50;
const PROBLEMS_MAX = 8;
/** How often the images are collected again because another one was deployed meanwhile. */
const RETRIES_MAX = 2;

/**
 * Exports the images and calls `use` with them. The warnings describe the state at the time of that call, so `use` must
 * save the state before it first waits.
 */
export async function withBackupImages<T>(
  deps: BackupImagesDeps,
  { filesKey, open, previous, use }: ImagesRequest<T>,
  signal: AbortSignal,
  retries: number = RETRIES_MAX,
): Promise<T> {
  await awaitReports(deps, signal);
  const unfetched = new Map<string, string>();
  const lacked = await lackedByLeader(deps, signal);
  const before = new Set(localImages(deps).map(({ digest }) => digest));
  for (const image of lacked) unfetched.set(image.digest, await fetchToLeader(deps, image, signal));
  const unprovided = lacked.filter(({ digest }) => unfetched.get(digest) !== "");
  const copies = lastCopies(previous, unprovided);
  const unread = await loadLastCopies({ images: deps.exporter, open }, copies, signal);
  const spare = rollbackTargets(deps);
  // An image that only a rollback needs is optional if no node and no earlier backup provides it. Nobody can bring it
  // back, so an alert for it would never end.
  const isOptional = (digest: string): boolean =>
    spare.has(digest) &&
    deps.sources.locations.readyNodesWith(digest, "whole").length === 0 &&
    copies.some((each) => each.digest === digest && !unread.has(each.backupId));
  const files = new Set(
    imageNeeds(deps.store.view()).flatMap(({ container }) => (container.files ? [container.imageDigest] : [])),
  );
  const images = localImages(deps).map((image) => ({
    ...image,
    isOptional: isOptional(image.digest),
    key: files.has(image.digest) ? filesKey : undefined,
  }));
  const unpinned = unpinnedImages(deps);
  if (images.length + unpinned.length === 0) return use({ missingImages: [], warnings: [] });
  const include = (exported: ExportedImages): Promise<T> => {
    const stored = new Set(images.map(({ digest }) => digest).filter((digest) => !exported.failures.has(digest)));
    const missing = localImages(deps).filter(
      ({ digest }) => !stored.has(digest) || missingInUse(deps, exported, digest).length > 0,
    );
    if (retries > 0 && missing.some(({ digest }) => !before.has(digest)))
      return withBackupImages(deps, { filesKey, open, previous, use }, signal, retries - 1);
    const missingImages = lastCopies(previous, [
      ...missing.filter(({ digest }) => !isOptional(digest)),
      ...unpinned.filter((name) => !spare.has(name)).map((name) => ({ name, digest: "" })),
    ]);
    const kept = [...new Set(missingImages.flatMap(({ backupId }) => shortBackupId(backupId) || []))];
    const warnings = [...warningsOf(deps, { images, exported, unfetched })];
    if (unpinned.length > 0)
      warnings.push(
        asWarning(
          "backup-lacks-image",
          `images that only workers have named are NOT in the backup (${shortList(unpinned, NAMED_MAX)}): load them on a manager, and back up again`,
        ),
      );
    if (kept.length > 0)
      warnings.push(
        asWarning(
          "backup-images",
          `backups that may have the missing images are kept: ${shortList(kept, PROBLEMS_MAX)}`,
        ),
      );
    return use({ exported, missingImages, warnings });
  };
  return deps.exporter.export(images, include, signal);
}

function localImages(deps: TransferDeps): readonly BackupImage[] {
  const { locations } = deps.sources;
  const view = deps.store.view();
  const reported = locations.managerTags().map(({ tag }) => tag);
  const pinned = (need: ImageNeed): ImageNeed => {
    const name = tagOfImage(need.container.image);
    const imageDigest =
      imageDigestOf(need.container) ?? reported.find(({ isLocal, tag }) => isLocal && tag === name)?.digest;
    return { ...need, container: { ...need.container, imageDigest } };
  };
  const needs = [...imageNeeds(view)].map(pinned).filter(({ container }) => locations.mayBeOnlyLocal(container));
  const recorded = view.nodes.all().flatMap(({ imageTags }) => imageTags);
  const names = Map.groupBy(localNames(deps, needs, [...reported, ...recorded]), ({ digest }) => digest);
  const containers = new Map(needs.map(({ container }) => [imageDigestOf(container) ?? "", container]));
  return [...containers]
    .map(([digest, container]) => ({
      digest,
      name: repositoryOfImage(container.image) === undefined ? digest : imageWithDigest(container),
      tags: (names.get(digest) ?? []).map(({ stacks, tag }) => ({ tag, stacks })),
      ...(locations.isBuild(digest) && { isBuild: true }),
    }))
    .sort((a, b) => a.name.localeCompare(b.name));
}

/** The digests, or else the tags, of the images that only a rollback needs. */
function rollbackTargets({ store }: TransferDeps): ReadonlySet<string | undefined> {
  const needs = Map.groupBy(
    imageNeeds(store.view()),
    ({ container }) => imageDigestOf(container) ?? tagOfImage(container.image),
  );
  return new Set(needs.keys().filter((key) => needs.get(key)?.every(({ forRollback }) => forRollback)));
}

/**
 * The images that the leader must fetch first. One that it has only run lacks the other platforms, so it is included if
 * a node needs one of those.
 */
async function lackedByLeader(deps: BackupImagesDeps, signal: AbortSignal): Promise<readonly BackupImage[]> {
  const images = localImages(deps);
  const isHeld = ({ digest }: BackupImage): boolean =>
    deps.sources.locations.readyNodesWith(digest, "whole").some(({ id }) => id === deps.nodeId);
  const isMixed = images.length > 0 && architecturesOf(deps).size > 1;
  const own = isMixed ? await deps.exporter.export(images, (exported) => Promise.resolve(exported), signal) : undefined;
  return images.filter(
    (image) => !isHeld(image) || (own !== undefined && missingInUse(deps, own, image.digest).length > 0),
  );
}

function architecturesOf({ store }: TransferDeps): ReadonlySet<string> {
  const nodes = store.view().nodes.all();
  return new Set(
    nodes.flatMap(({ description }) => description.platform?.architecture ?? []).map(normalizeArchitecture),
  );
}

function missingInUse(deps: TransferDeps, { missingArchitectures }: ExportedImages, digest: string): readonly string[] {
  return (
    missingArchitectures.get(digest)?.filter((each) => architecturesOf(deps).has(normalizeArchitecture(each))) ?? []
  );
}

/** Returns why it failed, or "". */
async function fetchToLeader(
  deps: BackupImagesDeps,
  { digest, name }: BackupImage,
  signal: AbortSignal,
): Promise<string> {
  const node = deps.store.view().nodes.get(deps.nodeId);
  const holders = deps.sources.locations.readyNodesWith(digest, "whole");
  if (node === undefined || holders.length === 0) return "no running node has all of it";
  // A reference by digest does not move any tag on the node.
  const image = { digest, name: `${repositoryOfImage(name) ?? "unnamed"}@${digest}`, isReplica: true };
  return transferImage(deps, { image, node }, signal);
}

function warningsOf(
  deps: TransferDeps,
  {
    exported,
    images,
    unfetched,
  }: {
    readonly images: readonly BackupImage[];
    readonly exported: ExportedImages;
    readonly unfetched: ReadonlyMap<string, string>;
  },
): readonly WarningText[] {
  const stored = images.filter(({ digest }) => !exported.failures.has(digest));
  const fix = "load it on the leader or push it to a registry, and back up again";
  const problems = localImages(deps).flatMap(({ digest, name }) => {
    const failure = exported.failures.get(digest);
    if (failure !== undefined)
      return [
        asWarning(
          "backup-lacks-image",
          `image ${name} is NOT in the backup: ${unfetched.get(digest) || failure}; ${fix}`,
        ),
      ];
    if (!stored.some((image) => image.digest === digest))
      return [
        asWarning(
          "backup-lacks-image",
          `image ${name} is NOT in the backup: it was deployed while the backup ran; back up again`,
        ),
      ];
    const missing = missingInUse(deps, exported, digest);
    return missing.length === 0
      ? []
      : [
          asWarning(
            "backup-lacks-image",
            `image ${name} is NOT in the backup for ${shortList(missing, PROBLEMS_MAX)}: ${fix}`,
          ),
        ];
  });
  const names = shortList(
    stored.map(({ name }) => name),
    NAMED_MAX,
  );
  return [
    ...(stored.length === 0
      ? []
      : [
          asWarning(
            "backup-images",
            `the backup has no images other than ${names}, which no registry is known to have`,
          ),
        ]),
    ...problems.slice(0, PROBLEMS_MAX),
    ...(problems.length > PROBLEMS_MAX
      ? [asWarning("backup-lacks-image", `${problems.length - PROBLEMS_MAX} more images are NOT in the backup`)]
      : []),
  ];
}

/**
 * The local names that only workers have, of images without a digest. They cannot be backed up, because workers are not
 * trusted to say which image a name stands for.
 */
function unpinnedImages({ sources, store }: TransferDeps): readonly string[] {
  const names = [...imageNeeds(store.view())]
    .filter(({ container }) => imageDigestOf(container) === undefined)
    .flatMap(({ container }) => tagOfImage(container.image) ?? []);
  return [...new Set(names)].filter((tag) => sources.locations.isLocalToWorkers(tag)).sort();
}
