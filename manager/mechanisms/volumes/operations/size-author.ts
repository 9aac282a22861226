// Finds who caused a growth or conversion. A pass starts those, so their author is that of a service revision.

import type { NormalizedRevision } from "../../../../proto/model/objects.ts";
import { sizedOptionsOf } from "../../../../proto/model/volume/sized.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import { revisionsOf } from "../../../persistence/store/revisions.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

/** The author of the latest revision that changed the volume's size. It is unknown for a templated volume name. */
export function sizeAuthorOf(view: ReadTx, volume: string): string | undefined {
  const changes = view.volumes
    .byName(volume)
    .flatMap(({ homeOf }) => homeOf)
    .flatMap((name) => liveServiceNamed(view, name) ?? [])
    .flatMap(({ id }) => sizeChanges(revisionsOf(view, id), volume));
  return changes.sort((a, b) => b.meta.createdAtMs - a.meta.createdAtMs)[0]?.author;
}

/** `revisions` has the newest first. If earlier ones were pruned, the oldest may have only kept the size. */
function sizeChanges(revisions: readonly NormalizedRevision[], volume: string): readonly NormalizedRevision[] {
  const sizes = revisions.map(({ spec }) => {
    const mount = spec.task.container.mounts.find(({ source }) => source === volume);
    return mount && sizedOptionsOf(mount)?.capacityBytes;
  });
  return revisions.filter(
    ({ number }, at) =>
      sizes[at] !== undefined && sizes[at] !== sizes[at + 1] && (number === 1 || at + 1 < revisions.length),
  );
}
