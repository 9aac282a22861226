// Lists the objects that the trash needs of a stack, and describes the stack for its item.

import type { TrashedStack } from "../../../../proto/gen/trashed-stacks.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { FILE_KIND_NAMES, versionId } from "../../../../proto/model/secrets/files.ts";
import { completionsOf, isJob } from "../../../../proto/model/service/mode.ts";
import { runningOf } from "../../../../proto/model/service/releases.ts";
import { Outcome } from "../../../../proto/model/service/stack-versions.ts";
import { DeploymentState } from "../../../../proto/model/service/stack.ts";
import { isNamedAnonymous } from "../../../../proto/model/volume/anonymous.ts";
import { isOnHost } from "../../../../proto/model/volume/host-path.ts";
import { existingCopies } from "../../../mechanisms/volumes/existing.ts";
import { VolumeNames } from "../../../mechanisms/volumes/names.ts";
import type { KindAndObject } from "../../../persistence/store/events.ts";
import type { Kind, Objects } from "../../../persistence/store/kinds.ts";
import { deployedServices } from "../../../persistence/store/lookups.ts";
import { revisionsIn, revisionsOf } from "../../../persistence/store/revisions.ts";
import { originalOf } from "../../../persistence/store/trashed-objects.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { serviceWithCounts } from "../counts.ts";
import { halted } from "../halted.ts";
import { specAfterFailedDeploy } from "../last-working.ts";
import { belongsTo } from "../ownership/stack-members.ts";
import { completedScriptTasks } from "../scripts.ts";
import { type CopySet, hasCopy } from "./copies.ts";
import { fileObjects } from "./file.ts";

/** Keeps the item small. Further volumes are still found by their label. */
const VOLUMES_MAX = 500;
/** A restore writes a script's tasks in the transaction that creates its service. */
const SCRIPT_TASKS_MAX = 100;

export function servicesIn(view: ReadTx, stack: string): readonly NormalizedService[] {
  return deployedServices(view).filter(({ spec }) => belongsTo(spec, stack));
}

/** Invariant: the services come last, so a set that has them is complete. */
export function stackObjects(view: ReadTx, stack: string, nowMs: number): readonly KindAndObject[] {
  const of = <K extends Kind>(kind: K, objects: Iterable<Objects[K]>): KindAndObject[] =>
    Array.from(objects, (object) => ({ kind, object }) as KindAndObject);
  const releases = view.stackVersions.byStack(stack).toSorted((a, b) => b.sequence - a.sequence);
  const services = servicesIn(view, stack);
  const revisions = new Set([
    ...releases.flatMap((release) => [...revisionsIn(view, release).values()]),
    ...services.flatMap(({ id }) => revisionsOf(view, id).slice(0, 1)),
  ]);
  // The names of other stacks' networks are needed too, because specs have only their IDs.
  const used = new Set(
    [...services, ...revisions].flatMap(({ spec }) => spec.task.networks.map((each) => each.target)),
  );
  const networks = view.networks.all().filter(({ id, spec }) => used.has(id) || belongsTo(spec, stack));
  const files = FILE_KIND_NAMES.flatMap((noun) =>
    view[`${noun}s`].all().flatMap((file) => (belongsTo(file.spec, stack) ? fileObjects(view, noun, file) : [])),
  );
  // The records of the stack may not reflect the end of the last deployment yet.
  const last = view.deployments
    .byStack(stack)
    .filter(({ state }) => state !== DeploymentState.STORING)
    .toSorted((a, b) => b.number - a.number)
    .slice(0, 1);
  const running = runningOf(releases);
  const isComplete =
    running?.outcome === Outcome.COMPLETE ||
    last.some(({ id, state }) => id === running?.deploymentId && state === DeploymentState.COMPLETE);
  const credentials = services.flatMap(({ id }) => view.registryCredentials.byService(id));
  const completed = services.flatMap((service) => completedScriptTasks(view, service).slice(0, SCRIPT_TASKS_MAX));
  const restorable = services.map((service) => {
    // An update that has not succeeded could make every restore fail.
    const spec = isComplete ? service.spec : specAfterFailedDeploy(view, service, nowMs);
    return { ...withRunRecorded(view, service), spec, previousSpec: undefined, workingSpec: undefined };
  });
  return [
    ...of("deployment", last),
    ...of("stackProject", view.stackProjects.byStack(stack)),
    ...of("stackEnvironment", view.stackEnvironments.byStack(stack)),
    ...of("stackVersion", releases),
    ...of("revision", revisions),
    ...of("network", networks),
    ...files,
    ...of("registryCredential", credentials),
    ...of("task", completed),
    ...of("service", restorable),
  ];
}

/** Whether the set has the stack's services, secrets and configs as they are now. */
export function covers(view: ReadTx, { setId, stack }: CopySet): boolean {
  const files = [...view.secrets.all(), ...view.configs.all()].filter(({ spec }) => belongsTo(spec, stack));
  return [
    ...servicesIn(view, stack).flatMap((service) => [service, ...revisionsOf(view, service.id).slice(0, 1)]),
    ...files.map(({ current, id }) => ({ id: versionId({ id, version: current }) })),
  ].every((object) => hasCopy(view, setId, object));
}

export function describeSet(view: ReadTx, { setId }: CopySet): Partial<TrashedStack> {
  const services = view.trashedObjects
    .bySet(setId)
    .filter(({ kind }) => kind === "service")
    .map(originalOf)
    .flatMap(({ kind, object }) => (kind === "service" ? object : []));
  const named = services.map(({ id, spec }) => ({
    id,
    spec: withMounts(
      spec,
      spec.task.container.mounts.filter((mount) => !isNamedAnonymous(mount)),
    ),
  }));
  const names = new VolumeNames(view, () => [], named);
  const mounted = existingCopies(view, "")
    .filter((copy) => copy.hasData && !copy.stale && !copy.shared && !isOnHost(copy))
    .filter(({ name, nodeId }) => names.on(view.nodes.get(nodeId) ?? { id: nodeId })(name).length > 0);
  return {
    setId,
    services: services.map(({ spec }) => spec.name).sort(),
    volumes: [...new Set(mounted.map(({ name }) => name))].sort().slice(0, VOLUMES_MAX),
  };
}

/** The tasks that show a job's completion are not copied, so a completed job is stored as halted. */
function withRunRecorded(view: ReadTx, service: NormalizedService): NormalizedService {
  const { spec } = service;
  const hasRun = isJob(spec) && serviceWithCounts(view, service).completedTasks >= (completionsOf(spec) ?? 1);
  return hasRun ? halted(service) : service;
}
