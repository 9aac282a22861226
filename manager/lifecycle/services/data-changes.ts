// Finds the mounts at which a new spec would show other data, because the stack switches between `stack deploy` and
// `tsswarm up`, or because a volume that `up` chose comes or goes. No data is copied, so the user has to agree.

import { SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { cleanPath, isWithin } from "../../../proto/base/path.ts";
import { because } from "../../../proto/base/reason.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { Mount, Mount_Type, ServiceSpec } from "../../../proto/gen/specs.ts";
import { PLANNED_DIGEST } from "../../../proto/model/image/project-files.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { DeploymentState, STACK_LABEL, UP_LABEL } from "../../../proto/model/service/stack.ts";
import { inFirstSlot, isKeptAnonymous } from "../../../proto/model/volume/project-volumes.ts";
import { dataMountsOf, storageKindOf } from "../../../proto/model/volume/storage.ts";
import { deployedServices, liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { hasKeptVolumes, isKeptVolume, withKeptVolumesOf } from "../../../proto/model/volume/anonymous.ts";
import { isKeptCopy } from "../../../proto/model/volume/bound-file.ts";
import { declaredCopy } from "../../../proto/model/volume/kept-copies.ts";
import { privateCopiesOf } from "../../mechanisms/volumes/private-copies.ts";
import { bypassedAnonymous, bypassedHostPaths, bypassedVolumes, isProjectVolume } from "./bypassed-data.ts";
import { leftVolumes } from "./left-volumes.ts";

type Spec = NormalizedServiceSpec;

interface Change {
  readonly before: Spec;
  readonly spec: Spec;
}

const CHANGES_SHOWN_MAX = 100;

/** Returns one line for each change. `specs` are all that the stack's files have, unless `isPartial`. */
export function dataChanges(view: ReadTx, stack: string, specs: readonly Spec[], isPartial = false): readonly string[] {
  const live = deployedServices(view).flatMap(({ spec }) => (spec.labels[STACK_LABEL] === stack ? [spec] : []));
  const earlier = new Map([...removedSpecs(view, stack), ...live].map((spec) => [spec.name, spec]));
  const others = [...earlier.values()].filter(({ name }) => !specs.some((spec) => spec.name === name));
  const staying = new Set([...specs, ...(isPartial ? live : [])].map(({ name }) => name));
  return specs.flatMap((spec) => {
    const before = earlier.get(spec.name);
    if (before !== undefined) {
      const checks = live.includes(before)
        ? [changedMounts, lostAnonymous, (change: Change) => lostPrivateCopies(view, change), seedsInUse]
        : [changedMounts];
      return checks.flatMap((check) => check({ before, spec }));
    }
    const renamed = others.filter(({ task }) => task.container.image === spec.task.container.image);
    const changes = isUp(spec)
      ? renamed.flatMap((other) => changedMounts({ before: other, spec }))
      : bypassedVolumes(view, spec);
    if (changes.length > 0) return changes;
    const anonymous = isUp(spec) ? bypassedAnonymous(view, spec) : [];
    return [...anonymous, ...bypassedHostPaths(view, spec), ...leftVolumes(view, spec, { earlier, staying })];
  });
}

/** What a user has to agree to. Undefined if there are no changes. */
export function summaryOf(changes: readonly string[]): string | undefined {
  const more = changes.length > CHANGES_SHOWN_MAX ? [`and ${changes.length - CHANGES_SHOWN_MAX} more`] : [];
  return [...changes.slice(0, CHANGES_SHOWN_MAX), ...more].join("\n") || undefined;
}

/** Throws FailedPrecondition, with a reason that makes the client ask its user. */
export function checkConfirmed(changes: readonly string[], confirmed: string | undefined): void {
  if (changes.length === 0 || summaryOf(changes) === confirmed) return;
  const fix =
    'to review and confirm this, run "tsswarm up" or "tsswarm stack deploy", or pass the client\'s option "confirm"';
  throw new SwarmError("FailedPrecondition", `${changes[0]}: ${fix}`, { reason: because("data-changes") });
}

/** `docker stack deploy` writes services one by one, and cannot ask. Throws FailedPrecondition. */
export function checkNotSwitched(
  view: ReadTx,
  { before, spec }: { readonly before?: Spec; readonly spec: Spec },
): void {
  const stack = spec.labels[STACK_LABEL];
  if (stack === undefined || isUp(spec) || (before !== undefined && !isUp(before))) return;
  const [change] = dataChanges(view, stack, [spec], true);
  if (change !== undefined)
    throw preconditionError(`${change}: deploy with "tsswarm up", or confirm the change in "tsswarm stack deploy"`);
}

/** What a stack's removal records of a service, for the next deploy. */
export function dataRecordOf(spec: Spec): ServiceSpec {
  const { image, mounts: all } = spec.task.container;
  const mounts = all.map((mount) => {
    const {
      keptPaths,
      readOnly,
      source,
      target,
      type,
      volumeOptions: { device },
      volumeSubpath,
    } = mount;
    if (isKeptVolume(mount)) return mount;
    return Mount.create({
      keptPaths,
      readOnly,
      source,
      target,
      type,
      volumeSubpath,
      volumeOptions: device ? { device } : {},
    });
  });
  const kept: readonly Mount[] = mounts.filter((mount) => storageKindOf(mount) !== "none");
  const container = { image, mounts: kept };
  return ServiceSpec.create({
    name: spec.name,
    labels: isUp(spec) ? { [UP_LABEL]: "" } : {},
    task: { container },
  });
}

/** The stack's services as its removal recorded them, unless it has been deployed since. */
export function removedSpecs(view: ReadTx, stack: string): readonly Spec[] {
  const all = view.deployments.byStack(stack).toSorted((a, b) => a.number - b.number);
  return all
    .slice(all.findLastIndex(({ isRemoval, state }) => !isRemoval && state === DeploymentState.COMPLETE) + 1)
    .filter(({ isRemoval }) => isRemoval)
    .flatMap(({ id }) => view.deploymentSteps.byDeployment(id))
    .flatMap(({ specBefore }) => (specBefore === undefined ? [] : [normalizeServiceSpec(specBefore)]));
}

export function changedMounts({ before, spec: requested }: Change): readonly WarningText[] {
  const spec = withKeptVolumesOf(requested, before);
  if (!isUp(before) && !isUp(spec) && !hasKeptVolumes(before)) return [];
  const isSwitch = isUp(before) !== isUp(spec);
  const targets = [before, spec].flatMap(({ task }) => task.container.mounts.map(({ target }) => cleanPath(target)));
  return [...new Set(targets)].flatMap((target) => {
    const [old, now] = [mountAt(before, target), mountAt(spec, target)];
    if (old === undefined || storageKindOf(old) === "none") return [];
    // Adding or removing a mount is a plain edit, unless another volume takes over the path.
    const isReplaced = now !== undefined && (storageKindOf(now) !== "none" || now.target === old.target);
    const isChosen = isReplaced && [old, now].some(({ source }) => isProjectVolume(source, spec));
    // A new image may no longer declare a VOLUME, which drops the mount without any edit of the file. An image that a
    // plan has not built is exempt, because its volumes are unknown.
    const isDropped =
      (isAnonymous(old.source, spec) && spec.task.container.imageDigest !== PLANNED_DIGEST) ||
      (isKeptVolume(old) && spec.anonymousVolumes !== "discard");
    if (!isSwitch && !isChosen && !isDropped) return [];
    const [from, to] = [locationOf(old, target), locationOf(now, target)];
    return from === to
      ? []
      : [
          asWarning(
            "mount-changes",
            `service ${spec.name}: ${target} changes from ${from} to ${to}, and its data stays behind`,
          ),
        ];
  });
}

/**
 * Finds the paths that `up` gives a new kept volume while the running task has its data there. An update from one image
 * of `up` to another is exempt: it replaces the task anyway, and the new image may be the first to declare the VOLUME.
 */
function lostAnonymous({ before, spec }: Change): readonly string[] {
  if (!isUp(spec) || (isUp(before) && before.task.container.image !== spec.task.container.image)) return [];
  return spec.task.container.mounts
    .filter(({ source }) => isAnonymous(source, spec))
    .filter(({ target }) => (mountAt(before, target)?.source ?? "") === "")
    .map(({ target }) => `service ${spec.name}: ${target} gets a new volume, and what its task has there now is lost`);
}

/**
 * Finds the files of which a task has a private copy, and which move to a volume. What the task wrote does not move
 * with them: a node of 0.4.0 deletes the copy, and the copies of several writers cannot be merged.
 */
function lostPrivateCopies(view: ReadTx, { before, spec }: Change): readonly string[] {
  const service = liveServiceNamed(view, before.name);
  const deleted = privateCopiesOf(view, service === undefined ? [] : view.tasks.byService(service.id));
  return before.task.container.mounts.flatMap((old) => {
    const { target } = old;
    const now = mountAt(spec, target);
    if (now?.type !== Mount_Type.VOLUME || now.source === old.source) return [];
    const fate = deleted.some((copy) => copy.target === target)
      ? "is lost"
      : isKeptCopy(old) && `stays in volume ${inFirstSlot(old.source)}`;
    return fate === false
      ? []
      : `service ${spec.name}: ${target} moves to a volume, and what its task has written there ${fate}: to keep that, first copy it to ${declaredCopy(old).source} with "tsswarm cp"`;
  });
}

/**
 * Finds the bind mounts that become volumes which the client fills from its own files. The client may run on the task's
 * node, and would then copy a directory that the task is still writing to.
 */
function seedsInUse({ before, spec }: Change): readonly string[] {
  const fix = `run "tsswarm stack rm ${spec.labels[STACK_LABEL] ?? ""}" first`;
  return dataMountsOf(before.task.container.mounts)
    .filter(({ target, type }) => type === Mount_Type.BIND && mountAt(spec, target)?.volumeSeed !== undefined)
    .map(({ source }) => `service ${spec.name}: a copy of ${source} made while it runs may be inconsistent: ${fix}`);
}

function isUp({ labels }: Spec): boolean {
  return UP_LABEL in labels;
}

function isAnonymous(name: string, { labels }: Spec): boolean {
  return isKeptAnonymous({ name, stack: labels[STACK_LABEL] ?? "" });
}

/** The innermost mount that covers the path. */
function mountAt({ task }: Spec, path: string): Mount | undefined {
  const covering = task.container.mounts.filter(({ target }) => isWithin(path, target));
  return covering.sort((a, b) => cleanPath(b.target).length - cleanPath(a.target).length)[0];
}

function locationOf(mount: Mount | undefined, path: string): string {
  if (mount === undefined || mount.source === "") return "the task's temporary storage";
  const { source, target, type, volumeSubpath } = mount;
  if (type === Mount_Type.IMAGE) return `a copy of ${source}`;
  const below = cleanPath(`${volumeSubpath}/${path.slice(cleanPath(target).length)}`);
  if (type === Mount_Type.BIND) return `host path ${cleanPath(source + below)}`;
  const { device } = mount.volumeOptions;
  return `${below === "/" ? "" : `${below} in `}volume ${inFirstSlot(source)}${device ? ` (${device})` : ""}`;
}
