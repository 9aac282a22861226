// Enforces a deployer's limit on the total size of their volumes. A request that adds nothing always passes.

import { equalValues } from "../../../../proto/base/equal.ts";
import { printBytes } from "../../../../proto/base/units.ts";
import { type Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { isWithin, templateFieldsOf } from "../../../../proto/model/task/template.ts";
import { isGranted } from "../../../../proto/model/users/grants.ts";
import { leastSizeBytes } from "../../../../proto/model/volume/auto-size.ts";
import {
  CAPACITY_BYTES_MIN,
  growsAutomatically,
  sizeOption,
  sizedOptionsOf,
  withGrowthLimit,
} from "../../../../proto/model/volume/sized.ts";
import { isPerNode, isPerSlot } from "../../../../proto/model/volume/storage.ts";
import { earlierVolumeMounts } from "../../../lifecycle/services/mounts.ts";
import type { NewRestore } from "../../../mechanisms/volumes/backups/begin-restore.ts";
import type { Review } from "../review.ts";
import type { SpecChange } from "../service-change.ts";
import { requestedSpecs } from "./specs.ts";
import { volumeTotal } from "../../../lifecycle/users/quotas/total.ts";
import { trashBytes } from "../../../lifecycle/users/quotas/trash.ts";
import { type Demand, demandsOf, ownCopies, unconvertedCopies } from "../../../lifecycle/users/quotas/volume-usage.ts";

/** How much data volumes have, by name. Only a stack's deploy knows any. */
export type DataBytes = ReadonlyMap<string, number>;

export function checkVolumeQuota(review: Review, changes: readonly SpecChange[], dataBytes: DataBytes): void {
  if (review.user.spec.limits.volumeBytes === undefined || changes.length === 0) return;
  const plain = plainVolumes(review);
  const demands = requestedSpecs(changes).flatMap((spec) => demandsOf(review.view, spec));
  for (const { after, before } of changes) {
    if (after === undefined) continue;
    const reject = (name: string, problem: string): void =>
      review.about(`service ${after.name}`, () =>
        review.reject(`the user's volume size is limited, so volume ${name} ${problem}`),
      );
    for (const mount of after.task.container.mounts) {
      const { source, type, volumeOptions } = mount;
      if (type !== Mount_Type.VOLUME || source === "") continue;
      if (earlierVolumeMounts(mount, before).some((had) => equalValues(had.volumeOptions, volumeOptions))) continue;
      const mayBePlain = plain.has(source) || isGranted(review.user, { kind: "volume", value: source });
      const problem = whyUncountable(after, mount, mayBePlain);
      if (problem !== undefined) reject(source, problem);
      for (const demand of growsAutomatically(mount) ? demandsOf(review.view, withMounts(after, [mount])) : []) {
        const { name } = demand;
        if (!plain.has(name) || unconvertedCopies(review.view, name).length === 0) continue;
        const bytes = dataBytes.get(name);
        // The node gives a deployer's volume the least size for its data.
        if (bytes !== undefined) demands.push({ ...demand, capacityBytes: leastSizeBytes(bytes) });
        else
          reject(
            name,
            "must be measured for its conversion: deploy its stack while its node responds, or state a size, such as size=10G",
          );
      }
    }
  }
  checkTotal(review, demands);
}

/**
 * Returns the options that a restored volume gets, so that its size is known in advance: a backup's listing lacks its
 * replicas. Undefined for a plain volume from before the limit. Throws PermissionDenied.
 */
export function restoreOptions(
  review: Review,
  { backup, node, overwrite = false, source, volume }: NewRestore,
  mount: Mount | undefined,
): Mount["volumeOptions"] | undefined {
  const { view } = review;
  const sized = mount && sizedOptionsOf(mount);
  const isPlain = mount === undefined ? plainVolumes(review).has(volume) : sized === undefined;
  if (isPlain && backup.capacityBytes === 0) return undefined;
  const capacityBytes = Math.max(sized?.capacityBytes ?? CAPACITY_BYTES_MIN, backup.capacityBytes || backup.sizeBytes);
  const replicas =
    sized?.replicas ?? Math.max(1, ...view.volumes.byName(volume).map(({ disk }) => disk?.replicas ?? 1));
  const nodeIds = (node === undefined ? view.nodes.all() : [node]).map(({ id }) => id);
  // A volume that returns to its own snapshot keeps the replaced data within itself.
  const fillsTrash = overwrite && (source?.data?.$case !== "snapshot" || source.data.value.volume !== volume);
  checkTotal(review, [{ name: volume, capacityBytes, replicas, nodeIds, count: 1 }], { fillsTrash });
  review.finish(`restore volume ${volume}`);
  const options = { ...mount?.volumeOptions, size: sizeOption(capacityBytes), replicas: String(replicas) };
  const grows = (sized ?? view.volumes.byName(volume)[0]?.disk)?.growthLimitBytes !== undefined;
  // The leader raises the limit once the volume exists.
  return withGrowthLimit(options, grows ? capacityBytes : 0);
}

function plainVolumes(review: Review): ReadonlySet<string> {
  return new Set(ownCopies(review).flatMap(({ disk, name }) => (disk?.capacityBytes ? [] : name)));
}

function whyUncountable({ mode }: NormalizedServiceSpec, mount: Mount, mayBePlain: boolean): string | undefined {
  if (sizedOptionsOf(mount) === undefined)
    return mayBePlain ? undefined : "needs a size: use a named volume with driver_opts.size, or volume-opt=size=SIZE";
  const isPerTask = templateFieldsOf(mount.source).some((field) => isWithin("Task.ID", field) || field === "Task.Name");
  const varies = isPerTask || isPerNode(mount) || (isPerSlot(mount) && mode.$case !== "replicated");
  return varies ? "needs a name that is fixed, or varies only by the slot of a replicated service" : undefined;
}

/**
 * `fillsTrash` is for an overwrite. It may take the total over the limit, so that a user at their limit can still repair
 * their data, but it is rejected from then on.
 */
export function checkTotal(
  review: Review,
  requested: readonly Demand[],
  { fillsTrash = false }: { readonly fillsTrash?: boolean } = {},
): void {
  const { volumeBytes: limit = Infinity } = review.user.spec.limits;
  const [total, trashed] = [volumeTotal(review, requested), trashBytes(review)];
  if (total <= limit || (total <= volumeTotal(review) && !(fillsTrash && trashed > 0))) return;
  const advice =
    trashed === 0
      ? 'remove unused volumes with "tsswarm volume rm" and have an admin purge the trash, or ask one to raise --limit-volume-size'
      : `${printBytes(trashed)} of that is in the trash (see "tsswarm trash ls"): restore what you need, wait until it expires, or ask an admin to purge it or to raise --limit-volume-size`;
  review.reject(
    `volume size: all copies of the user's volumes would total ${printBytes(total)}, and the limit is ${printBytes(limit)}: ${advice}`,
  );
}
