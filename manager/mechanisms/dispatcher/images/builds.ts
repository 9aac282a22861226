// Tells a node which of its images were built for a deploy, and which of those a release, a service or one of its tasks
// still needs. The node decides when to remove the others (agent/image/cleanup/old-builds.ts).

import type { BuildsResponse, HeldImage } from "../../../../proto/gen/blobs.ts";
import { imagesOf } from "../../../../proto/model/image/mounted-images.ts";
import { type ImageNeed, matchNeeds } from "../../../../proto/model/image/needs.ts";
import { imageDigestOf } from "../../../../proto/model/image/service-image.ts";
import { isTerminal } from "../../../../proto/model/task/state.ts";
import { neededAmong } from "../../../persistence/store/image-needs.ts";
import { theCluster } from "../../../persistence/store/lookups.ts";
import { revisionsIn } from "../../../persistence/store/revisions.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { ImageLocations } from "./locations.ts";

export function buildStates(
  view: ReadTx,
  locations: Pick<ImageLocations, "isBuild">,
  { images, nodeId }: { readonly images: readonly HeldImage[]; readonly nodeId: string },
): BuildsResponse {
  const needs = [...neededAmong(view, images), ...matchNeeds(taskNeeds(view, nodeId), images)];
  const needed = new Set(needs.map(({ id }) => id));
  const times = releaseTimes(view);
  return {
    clusterId: theCluster(view).id,
    images: images.map(({ digests, id }) => ({
      id,
      isBuild: digests.some((digest) => locations.isBuild(digest)),
      isNeeded: needed.has(id),
      releasedAtMs: digests.reduce((latest, digest) => Math.max(latest, times.get(digest) ?? 0), 0),
    })),
  };
}

/** A task can outlast its release, for example behind a paused update. */
function taskNeeds(view: ReadTx, nodeId: string): readonly ImageNeed[] {
  return view.tasks
    .byNode(nodeId)
    .filter(({ status }) => !isTerminal(status.state))
    .flatMap(({ serviceId, spec }) =>
      imagesOf(spec.container).map((container) => ({ service: serviceId, container, forRollback: false })),
    );
}

/** By digest, when the newest release with that image was made. */
function releaseTimes(view: ReadTx): ReadonlyMap<string | undefined, number> {
  const times = new Map<string | undefined, number>();
  for (const release of view.stackVersions.all())
    for (const { spec } of revisionsIn(view, release).values())
      for (const digest of imagesOf(spec.task.container).map(imageDigestOf))
        times.set(digest, Math.max(times.get(digest) ?? 0, release.meta.createdAtMs));
  return times;
}
