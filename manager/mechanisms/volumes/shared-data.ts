// Finds data that two services would both write to, although one of them expects to be its only writer.

import type { Mount } from "../../../proto/gen/specs.ts";
import { HostStorage } from "../../../proto/gen/volumes.ts";
import type { NormalizedNode, NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { peakReplicas } from "../../../proto/model/service/autoscale.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { isShareable } from "../../../proto/model/volume/sharing.ts";
import { dataMountsOf, exclusiveMounts, isOnFileServer, isPerSlot } from "../../../proto/model/volume/storage.ts";
import { isOnDownNode } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { affectsPlacement } from "./uses.ts";
import { keysOf } from "./writers.ts";

/** Maximum slots for which a spec's templates are expanded. */
const SLOTS_MAX = 20;

export interface Write {
  readonly key: string;
  readonly mount: Mount;
  readonly spec: NormalizedServiceSpec;
}

export interface Overlap {
  readonly ours: Write;
  readonly theirs: Write;
}

/** What the spec's tasks would write to. Jobs are left out, because they are meant to work on other services' data. */
export function writesOf(spec: NormalizedServiceSpec | undefined): readonly Write[] {
  if (spec === undefined) return [];
  const length = Math.min(peakReplicas(spec) ?? 1, spec.task.container.mounts.some(isPerSlot) ? SLOTS_MAX : 1);
  return Array.from({ length }, (_, index) => writesInSlot(spec, index + 1)).flat();
}

/**
 * Also includes what the service's remaining tasks of other versions write to. A removed service's tasks on a down node
 * are left out, because writers.ts holds back the tasks that could meet them.
 */
export function currentWrites(tx: ReadTx, service: NormalizedService | undefined): readonly Write[] {
  if (service === undefined) return [];
  const ofTasks = tx.tasks.byService(service.id).flatMap((task) => {
    const { state } = task.status;
    const isLost = service.pendingDelete && isOnDownNode(tx, task);
    const mayRun = wantsToRun(task.desiredState) || (state >= TaskState.ASSIGNED && !isLost);
    return mayRun && !isTerminal(state) ? writesInSlot({ ...service.spec, task: task.spec }, task.slot) : [];
  });
  const ofSpec = service.pendingDelete ? [] : writesOf(service.spec);
  return [...new Map([...ofTasks, ...ofSpec].map((write) => [idOf(write), write])).values()];
}

export function without(writes: readonly Write[], others: readonly Write[]): readonly Write[] {
  const ids = new Set(others.map(idOf));
  return writes.filter((write) => !ids.has(idOf(write)));
}

export function overlapsOf(tx: ReadTx, writes: Readonly<Record<keyof Overlap, readonly Write[]>>): readonly Overlap[] {
  return writes.ours.flatMap((ours) =>
    writes.theirs
      .filter((theirs) => ours.key === theirs.key && collide(tx, [ours, theirs]))
      .map((theirs) => ({ ours, theirs })),
  );
}

function idOf({ key, mount }: Write): string {
  return `${key}\0${mount.volumeSubpath}`;
}

function writesInSlot(spec: NormalizedServiceSpec, slot: number): readonly Write[] {
  const owner = { serviceId: spec.name, serviceName: spec.name, serviceLabels: spec.labels, slot };
  return dataMountsOf(isJob(spec) ? [] : spec.task.container.mounts).flatMap((mount) =>
    // A template that depends on the node is not expanded, but still differs between services if it names them.
    keysOf(mount, owner).map((key) => ({ key: key.replaceAll(/\.Service\.(Name|ID)/g, spec.name), mount, spec })),
  );
}

function collide(tx: ReadTx, pair: readonly Write[]): boolean {
  if (pair.some(({ mount }) => isShareable(mount))) return false;
  if (pair.every(({ mount, spec }) => exclusiveMounts(spec, [mount]).length === 0)) return false;
  if (pair.some(({ key }) => tx.volumes.byName(key).some(({ hostStorage }) => hostStorage === HostStorage.SOCKET)))
    return false;
  const [outer = "", inner = ""] = pair.map(({ mount }) => mount.volumeSubpath).sort();
  if (outer !== "" && !`${inner}/`.startsWith(`${outer}/`)) return false;
  if (pair.some(({ key, mount }) => isOnFileServer(mount) || tx.volumes.byName(key).some(({ shared }) => shared)))
    return true;
  const homes = pair.flatMap((write) => homeNodeOf(tx, write) ?? []);
  return tx.nodes
    .all()
    .filter((node) => homes.every(({ id }) => id === node.id))
    .some((node) => pair.every(({ spec }) => meetsPlacement(node, spec.task.placement)));
}

/** A home that the constraints exclude says nothing about where the task will run. */
function homeNodeOf(tx: ReadTx, { key, mount, spec }: Write): NormalizedNode | undefined {
  if (!affectsPlacement(spec, mount)) return undefined;
  const node = tx.nodes.get(tx.volumes.byName(key).find(({ homeOf }) => homeOf.includes(spec.name))?.nodeId ?? "");
  return node !== undefined && meetsPlacement(node, spec.task.placement) ? node : undefined;
}
