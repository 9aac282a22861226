// Renews a kept anonymous volume for `up --renew-anon-volumes`. The volume changes places with an empty one, and its
// old data waits inside the new directory (staging.ts), so that the deploy's rollback can exchange them again.
// Invariant: a volume has at most one earlier copy. It goes to the trash when the deploy ends, or else at the next
// renewal or change of image, or when the volume is removed or replaced.

import { lstat } from "node:fs/promises";
import { join } from "node:path";
import { unlessDiskFull } from "../../proto/base/disk-full.ts";
import { writeAtomic } from "../../proto/base/durable.ts";
import { preconditionError } from "../../proto/base/errors.ts";
import { readJsonFile } from "../../proto/base/json-file.ts";
import { because } from "../../proto/base/reason.ts";
import { kindOf } from "./backends.ts";
import type { RenewDeps } from "./btrfs/in-place/renew.ts";
import type { VolumeCatalog } from "./catalog.ts";
import { exists, isEmpty } from "./content.ts";
import { ORIGIN_LABEL } from "./image-files.ts";
import { DATA, EARLIER, type VolumeRecord, createVolumeDir, readVolume } from "./record.ts";
import { RENEWAL_LABEL, type StagedCopies } from "./staging.ts";
import type { Renewal, Sharing, StoredVolume } from "./types.ts";

/** In a volume's directory: the Outcome of a deploy that ended before a task on this node made its exchange. */
const OUTCOME_FILE = "renewal.json";

interface Outcome {
  readonly id: string;
  readonly undo: boolean;
}

interface Deps extends RenewDeps {
  readonly staging: StagedCopies;
}

interface Request extends Sharing {
  readonly volume: StoredVolume;
  readonly renewal: Renewal;
  readonly isTrial: boolean;
}

/**
 * Gives the volume the data of the task's renewal, and returns whether that is other data than it had. A trial only
 * checks that this is possible. Call it under the volume's lock.
 */
export async function followRenewal(deps: Deps, request: Request, signal: AbortSignal): Promise<boolean> {
  const { catalog, staging } = deps;
  const { isTrial, renewal, volume } = request;
  const { path, record } = volume;
  const own = renewalOf(record);
  const isSameService = own.serviceId === renewal.serviceId;
  if (isSameService && own.id === renewal.id) return false;
  const earlierPath = join(path, EARLIER);
  const earlier = await readVolume(earlierPath);
  const isRestored = !renewal.isDue && isSameService && earlier !== "damaged" && belongsTo(earlier, renewal);
  // A volume that this task has just created has no data to keep.
  const isRenewed = renewal.isDue && (ORIGIN_LABEL in record.labels || !(await isEmpty(join(path, DATA))));
  if (isRestored || isRenewed) await checkExchangeable(request);
  if (isTrial) return isRestored || isRenewed;
  // A later service of the same name continues with the current data, and has no version to roll back to.
  if ((isRenewed || !isSameService) && (await exists(earlierPath))) await catalog.displace(earlierPath);
  const outcome = await readJsonFile<Outcome>(join(path, OUTCOME_FILE));
  const inPlace = kindOf(record) === "sized" ? await import("./btrfs/in-place/renew.ts") : undefined;
  if (isRestored) {
    const restored = relabeled(record, { renewal, origin: earlier.labels[ORIGIN_LABEL] });
    await (inPlace === undefined ? staging.exchange(restored) : inPlace.restoreInPlace(deps, restored, signal));
  } else if (isRenewed) {
    const empty = relabeled(record, { renewal, origin: undefined });
    if (inPlace === undefined) {
      await createVolumeDir(empty, { path: earlierPath, temporary: catalog.temporary() });
      await staging.exchange(empty);
    } else await inPlace.renewInPlace(deps, empty, signal);
  } else await catalog.save(relabeled(record, { renewal, origin: record.labels[ORIGIN_LABEL] }));
  if (outcome !== undefined) await displaceSettled(catalog, catalog.find(record.name), outcome);
  return isRestored || isRenewed;
}

/**
 * Call it under the volume's lock, once the renewal is final or, with `undo`, rolled back. If no task has made that
 * exchange yet, the task finds the outcome and finishes this.
 */
export async function settleRenewal(catalog: VolumeCatalog, volume: StoredVolume, outcome: Outcome): Promise<void> {
  const isExchanged = (renewalOf(volume.record).id === outcome.id) !== outcome.undo;
  if (isExchanged) await displaceSettled(catalog, volume, outcome);
  else
    await writeAtomic(join(volume.path, OUTCOME_FILE), JSON.stringify(outcome), { sync: true }).catch(unlessDiskFull);
}

async function displaceSettled(
  catalog: VolumeCatalog,
  { path, record }: StoredVolume,
  { id, undo }: Outcome,
): Promise<void> {
  const earlierPath = join(path, EARLIER);
  if (!(await exists(earlierPath))) return;
  const renewed = undo ? await readVolume(earlierPath) : record;
  if (renewed !== "damaged" && renewalOf(renewed).id === id) await catalog.displace(earlierPath);
}

/** Data that the service has not labeled is from before its first renewal. */
function belongsTo(record: VolumeRecord, { id, serviceId }: Renewal): boolean {
  const own = renewalOf(record);
  return id === (own.serviceId === serviceId ? own.id : "");
}

async function checkExchangeable({ blocker, isShared, isTrial, volume: { path, record } }: Request): Promise<void> {
  const title = `volume ${record.name} cannot be renewed or restored`;
  const [outer, inner] = await Promise.all([lstat(path), lstat(join(path, DATA))]);
  const isPlain = kindOf(record) === "directory" && outer.dev === inner.dev && inner.isDirectory();
  if (!isPlain && kindOf(record) !== "sized")
    throw preconditionError(
      `${title}, because it is not a plain directory: to delete its data, run "tsswarm down" and "tsswarm volume rm --cluster ${record.name}"`,
    );
  if (blocker !== undefined)
    throw preconditionError(`${title} while ${blocker} uses it: try again when that has ended`);
  if (isShared && !isTrial)
    throw preconditionError(
      `${title}: another container is running on it, and must stop first`,
      because("volume-in-use"),
    );
}

function renewalOf({ labels }: VolumeRecord): Pick<Renewal, "id" | "serviceId"> {
  const [serviceId = "", id = ""] = labels[RENEWAL_LABEL]?.split(" ") ?? [];
  return { id, serviceId };
}

/** `origin` is the label that says which image the data belongs to. */
function relabeled(
  record: VolumeRecord,
  { origin, renewal }: { readonly renewal: Renewal; readonly origin: string | undefined },
): VolumeRecord {
  const { [ORIGIN_LABEL]: _origin, ...labels } = record.labels;
  const own = {
    [RENEWAL_LABEL]: `${renewal.serviceId} ${renewal.id}`,
    ...(origin !== undefined && { [ORIGIN_LABEL]: origin }),
  };
  return { ...record, labels: { ...labels, ...own } };
}
