// A new mount, or `--anonymous-volumes discard`, can leave a service's kept anonymous volume behind. This mounts the
// volume again when that change is taken back. Neither a revision nor a stack file names the volume, so it is looked up
// among the cluster's volumes.

import { withMounts } from "../../../proto/model/image/mounted-images.ts";
import { uncoveredPaths } from "../../../proto/model/image/volumes.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isKeepable, isKeptVolume, withKeptMounts } from "../../../proto/model/volume/anonymous.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { keepsAnonymousVolumes } from "../../mechanisms/volumes/anonymous.ts";
import { keptMount, keptVolumesNear } from "../../mechanisms/volumes/kept-names.ts";

interface Change {
  readonly before: NormalizedServiceSpec;
  readonly spec: NormalizedServiceSpec;
  readonly isRollback: boolean;
}

export function withUncoveredVolumes(view: ReadTx, { before, isRollback, spec }: Change): NormalizedServiceSpec {
  const { image, mounts } = spec.task.container;
  const removed = before.task.container.mounts.filter(
    (old) =>
      !isKeptVolume(old) && !isKeepable(old) && mounts.every((now) => now.target !== old.target || isKeepable(now)),
  );
  // Only a rollback of `discard` brings the old volume back. An update that ends it keeps the running task's data
  // instead.
  const endsDiscard = isRollback && before.anonymousVolumes === "discard";
  if (!keepsAnonymousVolumes(spec) || (removed.length === 0 && !endsDiscard)) return spec;
  const targets = [...removed, ...mounts].map(({ target }) => target);
  const returning = keptVolumesNear(view, spec, targets)
    .filter(
      ({ path, service }) => service === spec.name && (endsDiscard || uncoveredPaths(removed, [path]).length === 0),
    )
    .map((volume) =>
      keptMount(spec, { ...volume, isVolumeOfImage: volume.isVolumeOfImage && volume.isOfImage(image) }),
    );
  if (returning.length === 0) return spec;
  return withMounts(spec, withKeptMounts(mounts, [...mounts.filter(isKeptVolume), ...returning]));
}
