// Removes the images that were built for a deploy, and this node's copies of them, once the leader says that nothing
// needs them. An image that a user has built, loaded, pulled, tagged or pushed here is never considered.

import { errnoOf, errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { Backoff } from "../../../proto/base/backoff.ts";
import type { Notifier } from "../../../proto/base/notifier.ts";
import type { BuildState, BuildsResponse, HeldImage } from "../../../proto/gen/blobs.ts";
import { repositoryOfImage } from "../../../proto/model/image/reference.ts";
import type { StoredImage } from "../store/image-index.ts";
import { BUILD, type CleanupMark } from "../store/image-metadata.ts";
import type { ImageStorage } from "../store/image-storage.ts";
import { awaitsDeploy, mayBeBuild } from "./prune.ts";
import { heldImage } from "./service-images.ts";

export interface OldBuildsDeps {
  readonly storage: ImageStorage;
  readonly inUse: () => ReadonlyMap<string, number>;
  /** Resolves to undefined unless a leader answers. */
  readonly queryBuilds: (images: readonly HeldImage[], signal: AbortSignal) => Promise<BuildsResponse | undefined>;
  readonly onBuildsRemoved?: ((images: readonly StoredImage[]) => Promise<void>) | undefined;
}

/** A new image is soon followed by the end of a deploy, which drops the oldest release. */
const CHECK = { firstMs: 2_000, maxMs: 60_000 };
/** How long the latest build of a name stays, so that a removed stack can be deployed again without a build. */
const LATEST_MS = 24 * 3_600_000;
/** As many as the leader accepts. The others follow as these are removed. */
const IMAGES_MAX = 1_000;

/** Runs until the signal aborts, and then throws its reason. */
export async function followBuilds(deps: OldBuildsDeps, changed: Notifier, signal: AbortSignal): Promise<never> {
  const { clock, logger, random } = deps.storage;
  const backoff = new Backoff({ ...CHECK, random });
  let known = deps.storage.images;
  for (;;) {
    await changed.waitAtMost(clock, known.values().some(mayBeBuild) ? backoff.nextMs() : undefined, signal);
    const before = known;
    known = deps.storage.images;
    if (known.keys().some((id) => !before.has(id))) backoff.reset();
    try {
      await removeOldBuilds(deps, signal);
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error) && errnoOf(error) === undefined) throw error;
      logger.error("failed to remove builds that no release needs", { error: errorText(error) });
    }
  }
}

export async function removeOldBuilds(deps: OldBuildsDeps, signal: AbortSignal): Promise<void> {
  const { inUse, storage } = deps;
  const held = [...storage.images.values()]
    .filter(mayBeBuild)
    .sort((a, b) => Number(b.mark?.isBuild) - Number(a.mark?.isBuild) || a.cameAtMs - b.cameAtMs)
    .slice(0, IMAGES_MAX);
  const answer = held.length === 0 ? undefined : await deps.queryBuilds(held.map(heldImage), signal);
  if (answer === undefined) return;
  const { clusterId } = answer;
  const states = new Map(answer.images.map((state) => [state.id, state]));
  const plans = held.flatMap((image) => {
    const state = states.get(image.id);
    if (state === undefined) return [];
    if (state.isNeeded) storage.used(image.id);
    const mark = markAfter(image, state, clusterId);
    const goes = !state.isNeeded && !inUse().has(image.id) && isOver(storage, { ...image, mark }, clusterId);
    return goes || mark !== image.mark ? [{ image, mark, goes }] : [];
  });
  if (plans.length === 0) return;
  const removed: StoredImage[] = [];
  await storage.change((images) => {
    const next = new Map(images);
    for (const { goes, image, mark } of plans) {
      const now = images.get(image.id);
      // It may have been built again, tagged or started while the leader answered.
      if (now === undefined || !mayBeBuild(now) || now.cameAtMs !== image.cameAtMs) continue;
      if (!goes || inUse().has(now.id)) next.set(now.id, { ...now, mark });
      else if (next.delete(now.id)) removed.push(now);
    }
    return next;
  });
  if (removed.length === 0) return;
  await storage.discard(removed);
  await deps.onBuildsRemoved?.(removed);
  storage.logger.info("removed builds that no release needs", { count: removed.length });
}

/** A release from before the build does not count, because the deploy that built it again may still be coming. */
function markAfter({ cameAtMs, mark }: StoredImage, state: BuildState, clusterId: string): CleanupMark | undefined {
  const deployed = { isBuild: true, deployedIn: clusterId };
  if (mark?.isBuild === true) return mark.deployedIn !== clusterId && state.releasedAtMs >= cameAtMs ? deployed : mark;
  if (!state.isBuild) return mark;
  return state.isNeeded ? deployed : BUILD;
}

/** The builds of a cluster that this node has left stay, because that cluster may be restored. */
function isOver(storage: ImageStorage, image: StoredImage, clusterId: string): boolean {
  const nowMs = storage.clock.now();
  const { isBuild = false, deployedIn = clusterId } = image.mark ?? {};
  if (!isBuild || deployedIn !== clusterId || awaitsDeploy(image, nowMs)) return false;
  return nowMs - storage.lastUsedAtMs(image) >= LATEST_MS || !hasLatestName(storage, image);
}

function hasLatestName({ images }: ImageStorage, { cameAtMs, tags }: StoredImage): boolean {
  const later = [...images.values()].flatMap((other) => (other.cameAtMs > cameAtMs ? other.tags : []));
  const taken = new Set(later.map(repositoryOfImage));
  return tags.some((tag) => !taken.has(repositoryOfImage(tag)));
}
