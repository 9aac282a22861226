// Finds the backups and replicas that a deploy would end although the data stays in use. That rarely shows in the file:
// both belong to a volume's name, which changes when a volume or a bound directory is renamed.

import { preconditionError } from "../../../proto/base/errors.ts";
import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { repositoryOfImage } from "../../../proto/model/image/reference.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { backupSchedulesOf, unschedulableReason } from "../../../proto/model/volume/backup-schedule.ts";
import { inFirstSlot, isKeptAnonymous } from "../../../proto/model/volume/project-volumes.ts";
import { sizedOptionsOf } from "../../../proto/model/volume/sized.ts";
import { dataMountsOf } from "../../../proto/model/volume/storage.ts";
import { deployedServices } from "../../store/lookups.ts";
import type { ReadTx } from "../../store/tx.ts";

type Spec = NormalizedServiceSpec;
type Change = Readonly<Record<"before" | "spec", Spec>>;

/** Whether a volume has the protection among these services. */
type Protection = (view: ReadTx, specs: readonly Spec[], volume: string) => boolean;

const isScheduled: Protection = (view, specs, volume) =>
  [...specs.flatMap(backupSchedulesOf), ...view.backupDestinations.all().flatMap(({ schedules }) => schedules)].some(
    (schedule) => schedule.volume === volume,
  );

/** A schedule outlives a change that gives each node its own copy, but no backup can then hold the service's data. */
const isBackedUp: Protection = (view, specs, volume) =>
  isScheduled(view, specs, volume) &&
  specs
    .filter((spec) => !isJob(spec) && mountsOf([spec], volume).some(({ readOnly }) => !readOnly))
    .every((writer) => unschedulableReason(writer, volume) === undefined);

const isReplicated: Protection = (view, specs, volume) => {
  const requested = mountsOf(specs, volume).flatMap((mount) => sizedOptionsOf(mount)?.replicas ?? []);
  // Without options, a volume keeps the number that it was created with.
  const own = view.volumes.byName(inFirstSlot(volume)).map(({ disk }) => disk?.replicas ?? 0);
  return (requested.length > 0 ? requested : own).some((replicas) => replicas > 1);
};

/** A schedule counts by itself too, because its backups succeed for as long as only one node has a copy. */
const PROTECTIONS: readonly (readonly [noun: string, has: Protection])[] = [
  ["backups", isScheduled],
  ["backups", isBackedUp],
  ["replicas", isReplicated],
];

/** Returns one line for each loss. `planned` has the services as they are after the deploy. */
export function endedProtection(
  { planned, view }: Readonly<Record<"planned" | "view", ReadTx>>,
  stack: string,
): readonly string[] {
  return lossesOf(view, stack, { before: specsIn(view), after: specsIn(planned) });
}

/**
 * `docker stack deploy` and `service update` cannot ask, so they may not put another volume in the place of a stack's
 * protected one. Throws FailedPrecondition.
 */
export function checkProtectionKept(view: ReadTx, { before: old, spec }: Change): void {
  const stack = spec.labels[STACK_LABEL];
  const isReplaced = ({ source, target }: Mount): boolean =>
    mountsOf([spec], source).length === 0 && heirsOf({ before: old, spec }, target).length > 0;
  if (stack === undefined || !dataMountsOf(old.task.container.mounts).some(isReplaced)) return;
  const before = specsIn(view);
  const [loss] = lossesOf(view, stack, {
    before,
    after: before.map((each) => (each.name === spec.name ? spec : each)),
  });
  if (loss !== undefined)
    throw preconditionError(
      `${loss}: make this change with "tsswarm stack deploy" or "tsswarm up", which can confirm it`,
    );
}

function specsIn(view: ReadTx): readonly Spec[] {
  return deployedServices(view).map(({ spec }) => spec);
}

function lossesOf(
  view: ReadTx,
  stack: string,
  { after, before }: Readonly<Record<"after" | "before", readonly Spec[]>>,
): readonly string[] {
  const isOurs = ({ labels }: Spec): boolean => labels[STACK_LABEL] === stack;
  const lines = before.filter(isOurs).flatMap((old) =>
    dataMountsOf(old.task.container.mounts).flatMap(({ source, target, type }) =>
      (type === Mount_Type.VOLUME ? PROTECTIONS : []).flatMap(([noun, has]) => {
        if (!has(view, before, source)) return [];
        const name = inFirstSlot(source);
        const isKept = has(view, after, source);
        if (!isKept && mountsOf(after, source).length > 0) return `volume ${name} is still in use, but its ${noun} end`;
        const spec = successorOf(old, { before, after: after.filter(isOurs) });
        if (spec === undefined || mountsOf([spec], source).length > 0) return [];
        const heirs = heirsOf({ before: old, spec }, target);
        if (heirs[0] === undefined || heirs.some((heir) => has(view, after, heir.source))) return [];
        return `service ${spec.name}: ${inFirstSlot(heirs[0].source)} takes the place of volume ${name}, without its ${noun}`;
      }),
    ),
  );
  return [...new Set(lines)];
}

function mountsOf(specs: readonly Spec[], volume: string): readonly Mount[] {
  return specs.flatMap(({ task }) => task.container.mounts).filter(({ source }) => source === volume);
}

/** A new service with the same image is taken for the old one, renamed. */
function successorOf(
  old: Spec,
  { after, before }: Readonly<Record<"after" | "before", readonly Spec[]>>,
): Spec | undefined {
  const repositoryOf = ({ task }: Spec): string | undefined => repositoryOfImage(task.container.image);
  const isRenamed = (spec: Spec): boolean =>
    repositoryOf(spec) === repositoryOf(old) && !before.some(({ name }) => name === spec.name);
  return after.find(({ name }) => name === old.name) ?? after.find(isRenamed);
}

/** The mount that now has the target. If there is none, the data may have moved to any new one, as in a major upgrade. */
function heirsOf({ before, spec }: Change, target: string): readonly Mount[] {
  const mounts = dataMountsOf(spec.task.container.mounts);
  const same = mounts.filter((mount) => mount.target === target);
  const stack = spec.labels[STACK_LABEL] ?? "";
  const isNew = ({ source: name }: Mount): boolean =>
    mountsOf([before], name).length === 0 && !isKeptAnonymous({ name, stack });
  return same.length > 0 ? same : mounts.filter(isNew);
}
