// Finds the data whose backups or replicas a deploy, update, rollback or removal would end while the data stays in use,
// and the backups that a lower retention would remove. That hardly shows in a file or a flag: backups and replicas
// belong to a volume's name, which changes when a volume or a bound directory is renamed.

import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { repositoryOfImage } from "../../../proto/model/image/reference.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { backupSchedulesOf, unschedulableReason } from "../../../proto/model/volume/backup-schedule.ts";
import { inFirstSlot, isKeptAnonymous } from "../../../proto/model/volume/project-volumes.ts";
import { loweredRetention } from "../../../proto/model/volume/schedule-warnings.ts";
import { sizedOptionsOf } from "../../../proto/model/volume/sized.ts";
import { dataMountsOf } from "../../../proto/model/volume/storage.ts";
import { deployedServices } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { withEndedSchedules } from "../../mechanisms/volumes/backups/ended-schedules.ts";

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
  isScheduled(view, specs, volume) && writersOf(specs, volume).every((writer) => hasHome(writer, volume));

const isReplicated: Protection = (view, specs, volume) => {
  const writers = writersOf(specs, volume);
  // Only a home is replicated.
  if (writers.length > 0 && !writers.some((writer) => hasHome(writer, volume))) return false;
  // A reader has no home, so its options do not count.
  const requested = mountsOf(writers, volume).flatMap((mount) => sizedOptionsOf(mount)?.replicas ?? []);
  // Without options, a volume keeps the number that it was created with.
  const own = view.volumes.byName(inFirstSlot(volume)).map(({ disk }) => disk?.replicas ?? 0);
  return (requested.length > 0 ? requested : own).some((replicas) => replicas > 1);
};

/**
 * `isScheduled` is listed beside `isBackedUp`, because a schedule on a volume without a home still makes backups for as
 * long as only one node has a copy, so ending it is a loss too.
 */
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
  const isOurs = ({ labels }: Spec): boolean => labels[STACK_LABEL] === stack;
  return lossesOf(view, isOurs, { before: specsIn(view), after: specsIn(planned) });
}

/** The same for an update or rollback of one service. */
export function endedByUpdate(view: ReadTx, { before: old, spec }: Change): readonly string[] {
  if (dataMountsOf(old.task.container.mounts).length === 0 && spec.backups === undefined) return [];
  const isOurs = ({ name }: Spec): boolean => name === spec.name;
  const before = specsIn(view);
  return lossesOf(view, isOurs, { before, after: before.map((each) => (isOurs(each) ? spec : each)) });
}

/**
 * The same for the removal of one service. `docker stack rm` removes a stack's services one by one and cannot ask, so
 * the stack's own readers and jobs do not count. If they stay, an alert reports the ended schedule.
 */
export function endedByRemoval(view: ReadTx, spec: Spec): readonly string[] {
  const volumes = dataMountsOf(spec.task.container.mounts).map(({ source }) => source);
  if (volumes.length === 0) return [];
  const stack = spec.labels[STACK_LABEL];
  const counts = (other: Spec): boolean =>
    other.name === spec.name ||
    stack === undefined ||
    other.labels[STACK_LABEL] !== stack ||
    volumes.some((volume) => writersOf([other], volume).length > 0);
  return lossesWithout(view, specsIn(view).filter(counts), ({ name }) => name === spec.name);
}

/** The same for the removal or expiry of a stack. */
export function endedByStackRemoval(view: ReadTx, stack: string): readonly string[] {
  return lossesWithout(view, specsIn(view), ({ labels }) => labels[STACK_LABEL] === stack);
}

function lossesWithout(view: ReadTx, before: readonly Spec[], isOurs: (spec: Spec) => boolean): readonly string[] {
  return lossesOf(view, isOurs, { before, after: before.filter((each) => !isOurs(each)) });
}

function specsIn(view: ReadTx): readonly Spec[] {
  return deployedServices(view).map(({ spec }) => spec);
}

function lossesOf(
  view: ReadTx,
  isOurs: (spec: Spec) => boolean,
  { after, before }: Readonly<Record<"after" | "before", readonly Spec[]>>,
): readonly string[] {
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
  return [...new Set([...lines, ...loweredIn(view, { before, after: after.filter(isOurs) })])];
}

/**
 * Finds the schedules whose retention is lowered. Each is compared only with those of the service of the same name,
 * because its retention covers only the backups made under that name.
 */
function loweredIn(
  view: ReadTx,
  { after, before }: Readonly<Record<"after" | "before", readonly Spec[]>>,
): readonly string[] {
  return after.flatMap((spec) => {
    const old = before.find(({ name }) => name === spec.name);
    const change = { before: backupSchedulesOf(old ?? {}), after: backupSchedulesOf(spec) };
    return loweredRetention(withEndedSchedules(view, change, spec));
  });
}

function writersOf(specs: readonly Spec[], volume: string): readonly Spec[] {
  return specs.filter((spec) => !isJob(spec) && mountsOf([spec], volume).some(({ readOnly }) => !readOnly));
}

function hasHome(writer: Spec, volume: string): boolean {
  return unschedulableReason(writer, volume) === undefined;
}

function mountsOf(specs: readonly Spec[], volume: string): readonly Mount[] {
  return specs.flatMap(({ task }) => task.container.mounts).filter(({ source }) => source === volume);
}

/** A new service with the same image is taken for the old one, renamed. */
export function successorOf(
  old: Spec,
  { after, before }: Readonly<Record<"after" | "before", readonly Spec[]>>,
): Spec | undefined {
  const repositoryOf = ({ task }: Spec): string | undefined => repositoryOfImage(task.container.image);
  const isRenamed = (spec: Spec): boolean =>
    repositoryOf(spec) === repositoryOf(old) && !before.some(({ name }) => name === spec.name);
  return after.find(({ name }) => name === old.name) ?? after.find(isRenamed);
}

/**
 * The mount that now has the target. If there is none, the data may have moved to any new one, as in a major upgrade.
 */
function heirsOf({ before, spec }: Change, target: string): readonly Mount[] {
  const mounts = dataMountsOf(spec.task.container.mounts);
  const same = mounts.filter((mount) => mount.target === target);
  const stack = spec.labels[STACK_LABEL] ?? "";
  const isNew = ({ source: name }: Mount): boolean =>
    mountsOf([before], name).length === 0 && !isKeptAnonymous({ name, stack });
  return same.length > 0 ? same : mounts.filter(isNew);
}
