// Gives a name to the anonymous volumes that nodes report, so that they get a home (proto/model/volume/anonymous.ts).

import type { UnixMs } from "../../proto/base/clock.ts";
import { equalValues } from "../../proto/base/equal.ts";
import { cleanPath } from "../../proto/base/path.ts";
import type { Mount } from "../../proto/gen/specs.ts";
import { withMounts } from "../../proto/model/image/mounted-images.ts";
import { IMAGE_VOLUMES_MAX } from "../../proto/model/image/volumes.ts";
import { isMigrated } from "../../proto/model/migrated.ts";
import type { NormalizedService, NormalizedTask } from "../../proto/model/objects.ts";
import { hasKeptVolumes, isKeptVolume, withKeptMounts, withKeptVolumesOf } from "../../proto/model/volume/anonymous.ts";
import { type NewId, type Pass, type Run, type StepResult, visit } from "../pass.ts";
import type { StoreEvent } from "../store/events.ts";
import type { WriteTx } from "../store/tx.ts";
import { wantsToRun, isTerminal } from "../../proto/model/task/state.ts";
import { newKeptMount } from "../volumes/kept-names.ts";
import { hasStarted } from "../volumes/uses.ts";
import { replaceTask } from "./new-task.ts";
import { keepsAnonymousVolumes } from "../volumes/anonymous.ts";
import { isPlaceholder } from "../../proto/model/volume/move.ts";

export class AnonymousVolumePass implements Pass {
  readonly name = "anonymous volumes";
  readonly #dirtyServices = new Set<string>();
  readonly #dirtyTasks = new Set<string>();
  readonly #newId: NewId;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe(event: StoreEvent): void {
    if (event.kind === "task") {
      const { id, replaces, spec, status } = event.object;
      if (event.action === "remove") this.#dirtyTasks.delete(id);
      // After a restore, only an adopted task may know the names.
      else if (status.container?.anonymousVolumes !== undefined || hasKeptVolumes({ task: spec }))
        this.#dirtyTasks.add(id);
      if (replaces !== "" && !isLive(event.object)) this.#dirtyTasks.add(replaces);
    } else if (event.kind === "service" && event.action === "update" && event.old !== undefined) {
      const { object, old } = event;
      if (keepsAnonymousVolumes(object.spec) && !keepsAnonymousVolumes(old.spec)) this.#dirtyServices.add(object.id);
    }
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    // A manager of 0.4.0 would replace the tasks at the next deploy, so this waits until none can return.
    if (!isMigrated(tx, 5)) return null;
    const servicesSeen = visit(tx, this.#dirtyServices, (id) => {
      const tasks = tx.tasks.byService(id);
      for (const task of tasks) this.#dirtyTasks.add(task.id);
      return tasks.length;
    });
    return visit(tx, this.#dirtyTasks, (id) => keepVolumes(tx, id, { now, limit, newId: this.#newId })) && servicesSeen
      ? null
      : now;
  }
}

function keepVolumes(tx: WriteTx, id: string, { limit, newId, now }: Run & { readonly newId: NewId }): StepResult {
  const task = tx.tasks.get(id);
  const service = task && tx.services.get(task.serviceId);
  if (task === undefined || service === undefined || service.pendingDelete || !keepsAnonymousVolumes(service.spec))
    return 1;
  // The slot's data is with the last task that has taken over, which a standby or a failed successor has not.
  const predecessor = tx.tasks.get(task.replaces);
  if (predecessor !== undefined && isLive(predecessor) && !(isLive(task) && hasStarted(task))) return 1;
  const later = tx.tasks.bySlot(task).filter(({ generation }) => generation > task.generation);
  if (later.some((other) => !isLive(task) || (isLive(other) && hasStarted(other)))) return 1;
  const { container } = task.spec;
  const paths = task.status.container?.anonymousVolumes?.paths ?? [];
  if (paths.length === 0 && !container.mounts.some(isKeptVolume)) return 1;
  const ofService = service.spec.task.container.mounts;
  const own = [
    ...container.mounts.filter(isKeptVolume),
    ...paths.map((path) => reportedMount(service, { task, path })),
  ];
  const kept = [...ofService.filter(isKeptVolume), ...own];
  // The task gets only the volumes that its container has, and never a second name for one.
  const isOwn = ({ target }: Mount): boolean => own.some((mount) => cleanPath(mount.target) === cleanPath(target));
  const mounts = withKeptMounts(container.mounts, [...container.mounts.filter(isKeptVolume), ...kept.filter(isOwn)]);
  const spec = withMounts(service.spec, withKeptMounts(ofService, kept));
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
  // A standby was prepared without the volume, so another takes its place. A move fails when its task gains a volume.
  const standby = isNamed ? undefined : later.find((other) => isLive(other) && !isPlaceholder(other));
  if (standby !== undefined && standby.replaces !== id) return 1;
  const replaced = standby === undefined ? [] : [standby, { ...named.task, id: "" }];
  if (!tx.fits(limit, [named.task, named.service, ...replaced])) return "full";
  if (!isNamed) tx.tasks.update(named.task);
  if (!equalValues(spec.task.container.mounts, ofService)) tx.services.update(named.service);
  if (standby !== undefined) {
    const { cause, restartedAtMs, restarts } = standby;
    const options = { now, limit: Infinity, id: newId(), delayMs: 0, restarts: { restarts, restartedAtMs }, cause };
    replaceTask(tx, { old: standby, service: named.service }, options);
  }
  return 2;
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
