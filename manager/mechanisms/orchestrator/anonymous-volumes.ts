// Gives a name to the anonymous volumes and changed private copies that nodes report, so that they get a home
// (proto/model/volume/anonymous.ts and kept-copies.ts).

import type { UnixMs } from "../../../proto/base/clock.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { cleanPath } from "../../../proto/base/path.ts";
import { withMounts } from "../../../proto/model/image/mounted-images.ts";
import { IMAGE_VOLUMES_MAX } from "../../../proto/model/image/volumes.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isKeptVolume, withKeptMounts, withKeptVolumesOf } from "../../../proto/model/volume/anonymous.ts";
import { type NewId, type Pass, type Run, type StepResult, visit } from "../passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { wantsToRun, isTerminal } from "../../../proto/model/task/state.ts";
import { newKeptMount } from "../volumes/kept-names.ts";
import { hasStarted, usesOf } from "../volumes/uses.ts";
import { replaceTask } from "./new-task.ts";
import { keepsAnonymousVolumes, keepsVolumesOfTasks } from "../volumes/anonymous.ts";
import { type Mount, NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { levelOfVersion } from "../../../proto/model/levels.ts";
import { isDown } from "../../../proto/model/node.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { isOutdated } from "../../../proto/model/task/outdated.ts";
import { isKeptCopy } from "../../../proto/model/volume/bound-file.ts";
import { declaredCopy, isKeepableCopy, withKeptCopies } from "../../../proto/model/volume/kept-copies.ts";
import { copyOn, putCopies, withHome } from "../volumes/copies.ts";
import { keptCopiesOf } from "../volumes/kept-copies.ts";
import { storedHomeOf } from "../volumes/requirements.ts";
import { isPlaceholder } from "../../../proto/model/volume/move.ts";

export class AnonymousVolumePass implements Pass {
  readonly name = "anonymous volumes";
  readonly #dirtyServices = new Set<string>();
  readonly #dirtyTasks = new Set<string>();
  readonly #dirtyNodes = new Set<string>();
  /** Services that have just been scaled up from one replica. */
  readonly #grown = new Set<string>();
  #isAllDirty = false;
  readonly #newId: NewId;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    if (event.kind === "task") {
      const { id, replaces } = event.object;
      if (event.action === "remove") this.#dirtyTasks.delete(id);
      else this.#mark([event.object]);
      if (replaces !== "") this.#dirtyTasks.add(replaces);
    } else if (event.kind === "service" && event.action === "update" && event.old !== undefined) {
      const { object, old } = event;
      if (object.spec !== old.spec || object.pendingDelete) this.#dirtyServices.add(object.id);
      if (keepsAnonymousVolumes(old.spec) && !keepsAnonymousVolumes(object.spec)) this.#grown.add(object.id);
    } else if (event.kind === "node" && event.action === "update") {
      if (isLeft(event.object) && (event.old === undefined || !isLeft(event.old)))
        this.#dirtyNodes.add(event.object.id);
    } else if (event.kind === "cluster" && event.action === "update")
      this.#isAllDirty ||= event.object.migratedLevel !== event.old?.migratedLevel;
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    if (this.#isAllDirty) for (const { id } of tx.services.all()) this.#dirtyServices.add(id);
    this.#isAllDirty = false;
    const run = { now, limit, newId: this.#newId, grown: this.#grown };
    const seen = [
      visit(tx, this.#dirtyServices, (id) => this.#mark(tx.tasks.byService(id))),
      visit(tx, this.#dirtyNodes, (id) => this.#mark(tx.tasks.byNode(id))),
      visit(tx, this.#dirtyTasks, (id) => keepVolumes(tx, id, run)),
    ];
    if (!seen.every(Boolean)) return now;
    this.#grown.clear();
    return null;
  }

  #mark(tasks: readonly NormalizedTask[]): number {
    for (const task of tasks) if (mayHaveDataToKeep(task)) this.#dirtyTasks.add(task.id);
    return tasks.length;
  }
}

/**
 * A task whose volumes already have names counts too. After a restore of the cluster's state, the service may lack
 * those names, and only an adopted task has them.
 */
function mayHaveDataToKeep({ spec, status }: NormalizedTask): boolean {
  const isKept = (mount: Mount): boolean => isKeptVolume(mount) || isKeptCopy(mount) || isKeepableCopy(mount);
  return status.container?.anonymousVolumes !== undefined || spec.container.mounts.some(isKept);
}

function isLeft(node: NormalizedNode): boolean {
  return isDown(node) || node.description.shuttingDown || node.spec.availability === NodeSpec_Availability.DRAIN;
}

interface KeepRun extends Run {
  readonly newId: NewId;
  readonly grown: ReadonlySet<string>;
}

/** The mounts of the volumes and copies that the task's container has, with the names that they have or would get. */
function dataOf(
  tx: ReadTx,
  {
    hasSuccessor,
    service,
    task,
  }: { readonly service: NormalizedService; readonly task: NormalizedTask; readonly hasSuccessor: boolean },
  { grown }: KeepRun,
): Readonly<Record<"copies" | "volumes", readonly Mount[]>> {
  const { pendingDelete, spec } = service;
  const { mounts } = task.spec.container;
  const node = tx.nodes.get(task.nodeId);
  const isOnOldNode = node === undefined || levelOfVersion(node.description.engineVersion) < 5;
  const isStopping =
    hasSuccessor || !isLive(task) || pendingDelete || replicasOf(spec) === 0 || (node !== undefined && isLeft(node));
  const isEnding = isStopping || isOutdated(tx, task, service);
  // A manager of 0.4.0 would drop the mounts at the next deploy, and so replace the task. While one can return, data
  // gets a name only when it would otherwise be lost.
  const isFinished = isMigrated(tx, 5);
  const hasNames = spec.task.container.mounts.some((mount) => isKeptVolume(mount) || isKeptCopy(mount));
  const isDue = isFinished || isEnding || hasNames || grown.has(service.id);
  const copies = isDue && !isOnOldNode ? keptCopiesOf(tx, { service, task }) : [];
  const isKept = keepsVolumesOfTasks(tx, service) || (!isFinished && grown.has(service.id));
  if (!isDue || !isKept || (isFinished ? pendingDelete : isOnOldNode)) return { copies, volumes: [] };
  const files = mounts.map(declaredCopy).filter(isKeepableCopy);
  const paths = (task.status.container?.anonymousVolumes?.paths ?? []).filter(
    (path) => !files.some(({ target }) => cleanPath(target) === path),
  );
  return {
    copies,
    volumes: [...mounts.filter(isKeptVolume), ...paths.map((path) => reportedMount(service, { task, path }))],
  };
}

function keepVolumes(tx: WriteTx, id: string, run: KeepRun): StepResult {
  const { limit, newId, now } = run;
  const task = tx.tasks.get(id);
  const service = task && tx.services.get(task.serviceId);
  if (task === undefined || service === undefined || !mayHaveDataToKeep(task)) return 1;
  // The slot's data is with the last task that has taken over, which a standby or a failed successor has not.
  const predecessor = tx.tasks.get(task.replaces);
  if (predecessor !== undefined && isLive(predecessor) && !(isLive(task) && hasStarted(task))) return 1;
  const later = tx.tasks.bySlot(task).filter(({ generation }) => generation > task.generation);
  if (later.some((other) => (hasStarted(other) ? !isLive(task) || isLive(other) : !isLive(task) && !hasStarted(task))))
    return 1;
  const { container } = task.spec;
  const { copies, volumes: own } = dataOf(tx, { service, task, hasSuccessor: later.some(isLive) }, run);
  if (own.length + copies.length === 0) return 1;
  const ofService = service.spec.task.container.mounts;
  const kept = [...ofService.filter(isKeptVolume), ...own];
  // The task gets only the volumes that its container has, and never a second name for one.
  const isOwn = ({ target }: Mount): boolean => own.some((mount) => cleanPath(mount.target) === cleanPath(target));
  const withCopies = (all: readonly Mount[]): readonly Mount[] => withKeptCopies(all, [...all, ...copies]);
  const mounts = withKeptMounts(withCopies(container.mounts), [
    ...container.mounts.filter(isKeptVolume),
    // The container runs on a plain directory, whatever the service requests for its successor.
    ...kept.filter(isOwn).map((mount) => ({ ...mount, volumeOptions: {} })),
  ]);
  const spec = withMounts(service.spec, withKeptMounts(withCopies(ofService), kept));
  if (spec.task.container.mounts.length > IMAGE_VOLUMES_MAX) return 1;
  const { previousSpec, workingSpec } = service;
  const named = {
    task: { ...task, spec: { ...task.spec, container: { ...container, mounts } } },
    service: {
      ...service,
      spec,
      previousSpec: previousSpec && withKeptVolumesOf(previousSpec, spec),
      workingSpec: workingSpec && withKeptVolumesOf(workingSpec, spec),
    },
  };
  const isNamed = equalValues(mounts, container.mounts);
  // A standby was prepared without the named volume, so another takes its place. A placeholder is left alone, because
  // its move fails anyway when the task gains a volume.
  const standby = isNamed ? undefined : later.find((other) => isLive(other) && !isPlaceholder(other));
  if (standby !== undefined && standby.replaces !== id && isLive(task)) return 1;
  const replaced = standby === undefined ? [] : [standby, { ...named.task, id: "" }];
  const homes = isNamed ? [] : homesOf(tx, named, task);
  if (!tx.fits(limit, [named.task, named.service, ...replaced, ...homes])) return "full";
  putCopies(tx, homes);
  if (!isNamed) tx.tasks.update(named.task);
  if (!equalValues(named.service, service)) tx.services.update(named.service);
  if (standby !== undefined) {
    const { cause, restartedAtMs, restarts } = standby;
    const options = { now, limit: Infinity, id: newId(), delayMs: 0, restarts: { restarts, restartedAtMs }, cause };
    replaceTask(tx, { old: standby, service: named.service }, options);
  }
  return 2;
}

/**
 * Returns the homes of the newly named volumes. The home pass cannot be relied on for them: it derives a home only from
 * a task that should run, and this one may be deleted before its node reports the volumes.
 */
function homesOf(
  tx: ReadTx,
  { service, task }: { readonly service: NormalizedService; readonly task: NormalizedTask },
  before: NormalizedTask,
): ReturnType<typeof withHome> {
  const node = tx.nodes.get(task.nodeId);
  if (node === undefined || !hasStarted(task)) return [];
  const known = usesOf(service, before).map(({ name }) => name);
  return usesOf(service, task)
    .filter(({ isOwner, name }) => isOwner && !known.includes(name) && storedHomeOf(tx, service, name) === undefined)
    .flatMap(({ name }) => withHome(tx, { ...copyOn(tx, node, name), hasData: true }, [service.spec.name]));
}

function isLive({ desiredState, status }: NormalizedTask): boolean {
  return wantsToRun(desiredState) && !isTerminal(status.state);
}

function reportedMount(
  { spec }: NormalizedService,
  { path, task }: { readonly task: NormalizedTask; readonly path: string },
): Mount {
  const isVolumeOfImage = !task.spec.container.mounts.some(({ target }) => cleanPath(target) === path);
  return newKeptMount(spec, { path, isVolumeOfImage, unique: task.id });
}
