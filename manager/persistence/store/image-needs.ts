// Lists the images that the cluster needs: those in each service's current, previous and last working spec, even
// without tasks, those of every retained release and of every stack in the trash, and those that a running stack
// deployment will use or may roll back to.
// Nodes remove project files by themselves, so those of every revision count too.

import { seedOf } from "../../../proto/model/volume/jobs.ts";
import type { HeldImage, NeededImage } from "../../../proto/gen/blobs.ts";
import { Maintenance_State } from "../../../proto/gen/maintenance.ts";
import type { Mount, ServiceSpec } from "../../../proto/gen/specs.ts";
import { imagesOf, seedImageOf } from "../../../proto/model/image/mounted-images.ts";
import { type ImageNeed, matchNeeds } from "../../../proto/model/image/needs.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { maintenanceOf } from "../../../proto/model/maintenance/state.ts";
import { activeDeploymentSteps } from "./lookups.ts";
import { revisionsIn } from "./revisions.ts";
import { trashedSpecs } from "./trashed-objects.ts";
import type { ReadTx } from "./tx.ts";
import { isBoundFile } from "../../../proto/model/volume/bound-file.ts";
import { RETAINED_SEED_BYTES_MAX } from "../../../proto/model/volume/directory.ts";

/** With `services`, other services and earlier releases are left out. */
export function* imageNeeds(
  view: ReadTx,
  services?: readonly NormalizedService[],
): Generator<ImageNeed, void, undefined> {
  for (const { id, pendingDelete, previousSpec, spec, workingSpec } of services ?? view.services.all()) {
    if (pendingDelete) continue;
    yield* needsOf(view, { current: spec, earlier: previousSpec });
    yield* needsOf(view, { current: undefined, earlier: workingSpec });
    for (const revision of view.revisions.byService(id))
      yield* needsOf(view, { current: undefined, earlier: revision.spec }).filter(({ container }) => container.files);
  }
  for (const { service, specBefore, specInterrupted } of activeDeploymentSteps(view)) {
    yield* needsOf(view, { current: service, earlier: specBefore });
    yield* needsOf(view, { current: undefined, earlier: specInterrupted });
  }
  const releases = services === undefined ? view.stackVersions.all() : [];
  for (const { spec } of new Set(releases.flatMap((release) => [...revisionsIn(view, release).values()])))
    yield* needsOf(view, { current: undefined, earlier: spec });
  for (const spec of services === undefined ? trashedSpecs(view.trashedObjects.all()) : [])
    yield* needsOf(view, { current: undefined, earlier: spec });
  for (const job of view.volumeJobs.all()) {
    const seed = seedOf(job);
    if (seed) yield { service: job.volume, stack: seed.files?.stack, container: seedImageOf(seed), forRollback: false };
  }
}

export function neededAmong(view: ReadTx, images: readonly HeldImage[]): readonly NeededImage[] {
  const maintenance = maintenanceOf(view);
  const packages = maintenance?.state === Maintenance_State.RUNNING ? (maintenance.upgrade?.packages ?? []) : [];
  const forUpgrade = images
    .filter(({ id }) => packages.some(({ imageId }) => imageId === id))
    .map(({ id, tags }): NeededImage => ({ id, service: "", image: tags[0] ?? id, digest: "", forRollback: false }));
  return [...matchNeeds(imageNeeds(view), images), ...forUpgrade];
}

function* needsOf(
  view: ReadTx,
  specs: {
    readonly current: ServiceSpec | undefined;
    readonly earlier: ServiceSpec | undefined;
  },
): Generator<ImageNeed, void, undefined> {
  for (const [spec, forRollback] of [
    [specs.current, false],
    [specs.earlier, true],
  ] as const) {
    const container = spec?.task?.container;
    if (spec === undefined || container === undefined) continue;
    const mounts = container.mounts.filter((mount) => isBoundFile(mount) || !hasSpentSeed(view, mount));
    for (const image of imagesOf({ ...container, mounts }))
      yield { service: spec.name, stack: spec.labels[STACK_LABEL], container: image, forRollback };
  }
}

/** Whether the only copy that its volume will have, and the replicas of that, have got a large seed. */
function hasSpentSeed(view: ReadTx, { filesChange, source, volumeSeed, volumeSingleCopy }: Mount): boolean {
  if (volumeSingleCopy !== true || (volumeSeed?.files?.sizeBytes ?? 0) <= RETAINED_SEED_BYTES_MAX) return false;
  const copies = view.volumes.byName(source).filter(({ stale }) => !stale);
  return (
    copies.every(({ directory }) => (directory?.changedAtMs ?? 0) >= (filesChange?.atMs ?? 0)) &&
    copies.some(
      ({ directory, hasData, homeOf, missing }) => directory !== undefined && hasData && homeOf.length > 0 && !missing,
    )
  );
}
