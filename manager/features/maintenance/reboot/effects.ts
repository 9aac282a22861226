// What a node's reboot would do: the prediction for its sudden loss, less what switches and the shutdown hand over.

import type { RebootEffect } from "../../../../proto/gen/maintenance.ts";
import type { Workloads } from "../../../../proto/gen/streams.ts";
import { type Impact, Impact_Outcome } from "../../../../proto/gen/whatif.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { isServing } from "../../../../proto/model/task/state.ts";
import { volumesText } from "../../../../proto/model/volume/move.ts";
import { canMoveBeforeShutdown } from "../../../mechanisms/orchestrator/host-shutdown.ts";
import { partnersOf } from "../../../mechanisms/placement/followers.ts";
import { type WhatIfDeps, predict } from "../../whatif/predict.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { copyOn, isHome } from "../../../mechanisms/volumes/copies.ts";
import { servicesOf } from "../../../mechanisms/volumes/moves/group.ts";
import { dataNameOf, mountedBy } from "../../../../proto/model/volume/storage.ts";
import { dataTitle } from "../../../../proto/model/volume/host-path.ts";
import { switchesOn } from "../../../mechanisms/volumes/moves/switches.ts";
import { writablePathsOf } from "../../../mechanisms/volumes/uses.ts";
import { workloadEffects } from "./workloads.ts";

export interface Prediction {
  readonly impacts: readonly Impact[];
  readonly workloads: Workloads;
}

export interface PredictionDeps {
  readonly whatIf: WhatIfDeps;
  readonly workloadsOf: (node: NormalizedNode, signal: AbortSignal) => Promise<Workloads>;
}

const CLUSTER_KINDS = new Set(["quorum", "routes", "relay"]);

export async function predictReboot(
  deps: PredictionDeps,
  node: NormalizedNode,
  signal: AbortSignal,
): Promise<Prediction> {
  const { impacts } = await predict(deps.whatIf, [node.id], signal, { isShutdown: true });
  return { impacts, workloads: await deps.workloadsOf(node, signal) };
}

export function effectsOf(
  tx: ReadTx,
  node: NormalizedNode,
  { impacts, workloads }: Prediction,
): readonly RebootEffect[] {
  const effect = (text: string, downtimeKey = ""): RebootEffect => ({ nodeId: node.id, text, downtimeKey });
  const switches = switchesOn(tx, node);
  const pauses = switches.map(({ group, target }) =>
    effect(
      `short pause of ${servicesOf(group).join(", ")}, to switch ${volumesText(group.volumes)} to ${nodeName(target)} without loss`,
    ),
  );
  const switched = new Set(switches.flatMap(({ group }) => group.members.map(({ service }) => service.id)));
  const moving = new Set(switches.flatMap(({ group }) => group.volumes));
  const others = impacts.flatMap((impact) => {
    const { detail, kind, objectId, outcome } = impact;
    const key = `${kind}/${objectId}`;
    if (CLUSTER_KINDS.has(kind)) return effect(`${kind}: ${detail}`, outcome === Impact_Outcome.LOST ? key : "");
    // A service's own volume impact is about storage that the cluster does not manage, such as an NFS export of the
    // node.
    if (kind === "volume" && tx.services.get(objectId) !== undefined) return effect(`${impact.name}: ${detail}`, key);
    const service = kind === "service" ? tx.services.get(objectId) : undefined;
    const home = homesOf(tx, node, objectId).find((name) => !moving.has(name));
    if (service === undefined || (switched.has(objectId) && home === undefined)) return [];
    const outage = outageOf(tx, { home, impact, node, service });
    return outage === undefined ? [] : effect(`service ${impact.name}: ${outage}`, key);
  });
  return [...pauses, ...others, ...workloadEffects(tx, node.id, workloads)];
}

function homesOf(tx: ReadTx, node: NormalizedNode, serviceId: string): readonly string[] {
  const tasks = tx.tasks.byService(serviceId).filter((task) => task.nodeId === node.id && isServing(task));
  return tasks.flatMap((task) => dataOf(tx, task)).filter((name) => isHome(copyOn(tx, node, name)));
}

function dataOf(tx: ReadTx, task: NormalizedTask): readonly string[] {
  const spec = tx.services.get(task.serviceId)?.spec;
  const declared = spec?.task.container.mounts.filter(({ sharedStorage }) => sharedStorage === true) ?? [];
  const volumes = mountedBy(task).filter((name) => !declared.some((mount) => dataNameOf(mount, task) === name));
  return [...writablePathsOf(task, spec), ...volumes];
}

interface Affected {
  readonly impact: Impact;
  readonly node: NormalizedNode;
  readonly service: NormalizedService;
  /** A volume of the service whose home stays on the node. */
  readonly home: string | undefined;
}

function outageOf(tx: ReadTx, { home, impact, node, service }: Affected): string | undefined {
  const { tasksAfter, tasksBefore, tasksSurviving } = impact;
  const { minAvailable = 0 } = service.spec;
  if (isJob(service.spec) || tasksBefore === 0) return undefined;
  // Tasks with their own data may be shards, and only the user knows whether the others can stand in.
  if (tasksSurviving > 0 && home !== undefined && service.spec.minAvailable === undefined)
    return `${dataTitle(home)} has no replica that can take over; if the other tasks are enough, set --min-available`;
  if (tasksSurviving > 0)
    return tasksSurviving < minAvailable ? `it falls below its --min-available of ${minAvailable}` : undefined;
  const linked = new Set([service, ...partnersOf(tx, service)].map(({ id }) => id));
  const tasks = tx.tasks.byNode(node.id).filter((task) => linked.has(task.serviceId) && isServing(task));
  // Under the volume policy `empty`, the prediction starts the task elsewhere without its data. A reboot suspends that
  // policy, so any local data means an outage.
  const volume = home ?? tasks.flatMap((task) => dataOf(tx, task)).find((name) => !copyOn(tx, node, name).shared);
  if (volume !== undefined) return `${dataTitle(volume)} has no replica that can take over`;
  if (tasksAfter < Math.max(1, minAvailable)) return "no other node can take over";
  const overlaps = linked.size === 1 && tasks.length > 0 && tasks.every((task) => canMoveBeforeShutdown(task, service));
  return overlaps ? undefined : "it stops before it starts on another node";
}
