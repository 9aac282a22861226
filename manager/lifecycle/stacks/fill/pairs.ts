// Pairs the volumes of a planned stack with those of the stack that it gets its data from.

import { SkippedVolume_Cause as Cause, type SkippedVolume } from "../../../../proto/gen/data-fills.ts";
import { type Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { replicasOf } from "../../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { isTemplate } from "../../../../proto/model/task/template.ts";
import { isKeptVolume } from "../../../../proto/model/volume/anonymous.ts";
import { isOnHost } from "../../../../proto/model/volume/host-path.ts";
import { isPerSlot, mountSourceForSlot, storageKindOf } from "../../../../proto/model/volume/storage.ts";
import { currentCopies } from "../../../mechanisms/volumes/backups/source.ts";
import { slotOfVolume } from "../../../mechanisms/volumes/backups/users.ts";
import { mayHaveData } from "../../../mechanisms/volumes/copies.ts";
import { isRestored, originOf } from "../../../mechanisms/volumes/origin.ts";
import { affectsPlacement, nextTaskOf } from "../../../mechanisms/volumes/uses.ts";
import { liveServices } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import { stackCopies } from "../volumes.ts";

/** A plan with that many volumes is rejected anyway. */
const SLOTS_MAX = 100;

/** A named volume as one slot of a service mounts it. */
export interface VolumeUse {
  readonly name: string;
  readonly service: NormalizedService;
  readonly slot: number;
  readonly mount: Mount;
}

export interface Pair {
  readonly name: string;
  readonly from: string;
  readonly uses: readonly VolumeUse[];
  readonly hasData: boolean;
}

interface Stacks {
  readonly source: string;
  readonly target: string;
  /** The target's, as the deploy leaves them. */
  readonly services: readonly NormalizedService[];
}

export function pairVolumes(
  view: ReadTx,
  stacks: Stacks,
): { readonly pairs: readonly Pair[]; readonly skipped: readonly SkippedVolume[] } {
  const { services, source, target } = stacks;
  const sourceUses = ownUses(view, source);
  const sourceNames = new Set([
    ...sourceUses.map(({ name }) => name),
    ...stackCopies(view, { name: "", stack: source }).flatMap(({ name }) => (isOnlyOf(view, name, source) ? name : [])),
  ]);
  const unpaired = new Set(sourceNames);
  const pairs: Pair[] = [];
  const skipped: SkippedVolume[] = [];
  for (const [name, uses] of Map.groupBy(services.flatMap(volumeUsesOf), (use) => use.name)) {
    const from = counterpartsOf(uses, { ...stacks, sourceUses }).find((each) => sourceNames.has(each));
    const cause = whyNeverWritten(view, { name, uses, target });
    unpaired.delete(from ?? name);
    if (cause !== undefined || from === undefined) skipped.push({ name, cause: cause ?? Cause.NOT_IN_SOURCE });
    else if (hasOtherFiles(view, { from, uses })) skipped.push({ name, cause: Cause.OTHER_FILES });
    else pairs.push({ name, from, uses, hasData: hasData(view, name) });
  }
  return { pairs, skipped: [...skipped, ...[...unpaired].map((name) => ({ name, cause: Cause.NOT_IN_TARGET }))] };
}

/** The uses of the volumes that are the stack's own and on its nodes, and so may be copied. */
export function ownUses(view: ReadTx, stack: string): readonly VolumeUse[] {
  return liveServices(view)
    .filter(({ spec }) => belongsTo(spec, stack))
    .flatMap(volumeUsesOf)
    .filter(({ mount, name }) => isOwnMount(mount, stack) && !isTemplate(name) && isOnlyOf(view, name, stack));
}

function volumeUsesOf(service: NormalizedService): readonly VolumeUse[] {
  const mounts = service.spec.task.container.mounts.filter(
    (mount) => mount.type === Mount_Type.VOLUME && storageKindOf(mount) !== "none",
  );
  const count = mounts.some(isPerSlot) ? Math.min(replicasOf(service.spec) || 1, SLOTS_MAX) : 1;
  return Array.from({ length: count }, (_, index) => index + 1).flatMap((slot) =>
    mounts.map((mount) => ({ name: mountSourceForSlot(mount, nextTaskOf(service, slot)), service, slot, mount })),
  );
}

/** The names that the volume may have in the source. One whose name has no key is found by its service and path. */
function counterpartsOf(
  uses: readonly VolumeUse[],
  { source, sourceUses, target }: Stacks & { readonly sourceUses: readonly VolumeUse[] },
): readonly string[] {
  const inSource = (name: string): string => source + name.slice(target.length);
  return uses.flatMap(({ mount, name, service, slot }) => {
    if (name.startsWith(`${target}_`) && !isKeptVolume(mount)) return inSource(name);
    return sourceUses
      .filter((use) => use.service.spec.name === inSource(service.spec.name))
      .filter((use) => use.slot === slot && use.mount.target === mount.target)
      .map((use) => use.name);
  });
}

function whyNeverWritten(
  view: ReadTx,
  { name, target, uses }: Pick<Pair, "name" | "uses"> & { readonly target: string },
): Cause | undefined {
  const isMountedByOthers = liveServices(view).some(
    (service) =>
      !belongsTo(service.spec, target) &&
      service.spec.task.container.mounts.some((mount) => slotOfVolume(service, mount, name) !== undefined),
  );
  if (isMountedByOthers || !isOnlyOf(view, name, target) || !uses.every(({ mount }) => isOwnMount(mount, target)))
    return Cause.SHARED;
  const hasOneCopy = uses.some(({ mount, service }) => affectsPlacement(service.spec, mount));
  return hasOneCopy && !isTemplate(name) ? undefined : Cause.PER_NODE;
}

/** A copy has the files that the source was sent, so the target would run the source's code in place of its own. */
function hasOtherFiles(view: ReadTx, { from, uses }: Pick<Pair, "from" | "uses">): boolean {
  const sent = currentCopies(view, from)[0]?.directory?.content;
  return uses.some(({ mount }) => {
    const files = mount.volumeSeed?.files;
    return files !== undefined && files.sizeBytes !== 0 && files.content !== sent;
  });
}

function isOwnMount(mount: Mount, stack: string): boolean {
  return storageKindOf(mount) === "local" && mount.volumeLabels[STACK_LABEL] === stack;
}

/** A mount's label proves nothing about a volume that exists. A copy that its node has yet to report has no label. */
function isOnlyOf(view: ReadTx, name: string, stack: string): boolean {
  return view.volumes
    .byName(name)
    .every((copy) => !copy.shared && !isOnHost(copy) && (copy.stack === stack || (!copy.stack && !copy.reported)));
}

/** A copy of an empty volume counts too, or else every deploy would fill it again. */
function hasData(view: ReadTx, name: string): boolean {
  return currentCopies(view, name).some(
    (copy) => mayHaveData(view, copy) || (!copy.missing && isRestored(originOf(copy))),
  );
}
