// Warnings about volume homes, shown when a user changes a service or drains a node.

import { plural } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { Service } from "../../../proto/gen/objects.ts";
import { nodeName } from "../../../proto/model/node.ts";
import {
  type NormalizedNode,
  type NormalizedService,
  type NormalizedServiceSpec,
  type NormalizedTask,
  normalizeService,
} from "../../../proto/model/objects.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";
import { isForceDrained } from "../placement/filters.ts";
import { partnersOf } from "../placement/followers.ts";
import { dataTitle, isHostPath } from "../../../proto/model/volume/host-path.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { separationsOf } from "./apart.ts";
import { copyOn, hostOf, isHome } from "./copies.ts";
import { nodesOf, obstacleOf, waitsForVolumes } from "./obstacle.ts";
import { awaitedData } from "./per-node.ts";
import { choices, nodeArgument } from "./remedies/options.ts";
import { adviceFor, adviceText } from "./remedies/remedies.ts";
import { sizedWarnings } from "./replicas/warnings.ts";
import { type Requirement, requirementsOf } from "./requirements.ts";
import { type VolumeTask, nextTaskOf } from "./uses.ts";

/** Maximum slots checked per service. */
const SLOTS_MAX = 20;

/** Returns the warnings about the volumes of a service. `spec` may be stored or only proposed. */
export function homeWarnings(view: ReadTx, spec: NormalizedServiceSpec): readonly WarningText[] {
  if (spec.task.container.mounts.length === 0) return [];
  const stored = liveServiceNamed(view, spec.name);
  const service = { ...(stored ?? normalizeService(Service.create())), spec };
  const count = Math.min(SLOTS_MAX, replicasOf(service.spec) ?? 1);
  const tasks = Array.from({ length: count }, (_, index) => nextTaskOf(service, index + 1));
  const ofTasks = (check: typeof sizedWarnings): readonly WarningText[] =>
    tasks.flatMap((task) => check(view, service, task));
  return [...new Set([...ofTasks(unavailableWarnings), ...apartWarnings(view, service), ...ofTasks(sizedWarnings)])];
}

export function unavailableWarnings(
  view: ReadTx,
  service: NormalizedService,
  task: VolumeTask,
): readonly WarningText[] {
  const requirements = awaitedData(view, service, task).filter(({ copies }) => copies.some(({ hasData }) => hasData));
  const obstacle = obstacleOf(view, service, requirements);
  if (obstacle === undefined) return [];
  if (waitsForVolumes(view, service))
    return [asWarning("tasks-wait", `new tasks of service ${service.spec.name} will wait, because ${obstacle}`)];
  return requirements.map(({ copies, name }) =>
    asWarning(
      "starts-without-data",
      `the data of ${dataTitle(name)} is on ${nodesOf(view, copies)}, and a new task of service ${service.spec.name} may start without it: use --on-volume-unavailable wait to prevent that`,
    ),
  );
}

function apartWarnings(view: ReadTx, service: NormalizedService): readonly WarningText[] {
  return [...Map.groupBy(separationsOf(view, service), ({ name }) => name)].map(([name, found]) => {
    const names = [...new Set([service, ...found.map(({ other }) => other)].map(({ spec }) => spec.name))].sort();
    const homes = view.volumes.byName(name).filter(isHome);
    const where = homes.map((copy) => `${copy.homeOf.join(", ")} on ${hostOf(view, copy)}`).sort();
    return asWarning(
      "services-apart",
      `services ${names.join(" and ")} mount ${dataTitle(name)} on different nodes, so each has its own copy${where.length === 0 ? "" : ` (${where.join("; ")})`}: to share one, give them compatible constraints${homes.length > 1 ? ` and ${adviceText(choices(view, homes))}` : ""}`,
    );
  });
}

/** Describes the effect of a drain on the tasks whose data is on the node, whether or not it is already drained. */
export function drainWarnings(view: ReadTx, node: NormalizedNode): readonly WarningText[] {
  const tasks = view.tasks
    .byNode(node.id)
    .filter((task) => wantsToRun(task.desiredState) && !isTerminal(task.status.state));
  return tasks.flatMap((task) => drainWarning(view, node, task) ?? []).sort();
}

function drainWarning(view: ReadTx, node: NormalizedNode, task: NormalizedTask): WarningText | undefined {
  const service = view.services.get(task.serviceId);
  const isOnlyHere = ({ copies }: Requirement): boolean => copies.every(({ nodeId }) => nodeId === node.id);
  const ofPartners = (service === undefined ? [] : partnersOf(view, service))
    .filter((partner) => waitsForVolumes(view, partner))
    .flatMap((partner) => requirementsOf(view, partner, nextTaskOf(partner, 1)));
  const own = service === undefined ? [] : requirementsOf(view, service, task);
  const names = (own.length > 0 ? own : ofPartners).filter(isOnlyHere).map(({ name }) => name);
  if (service === undefined || names.length === 0) return undefined;
  const host = nodeName(node);
  const volumes = names.some(isHostPath)
    ? names.map(dataTitle).join(", ")
    : `${plural(names.length, "volume")} ${names.join(", ")}`;
  if (own.length > 0 && !waitsForVolumes(view, service))
    return asWarning(
      "starts-without-data",
      `${taskName(task)} starts on another node without its data, which stays in ${volumes} on ${host}: use --on-volume-unavailable wait to prevent that`,
    );
  if (isForceDrained(node))
    return asWarning(
      "tasks-wait",
      `${taskName(task)} stops, and starts again only when ${host} is active: its data is in ${volumes} on ${host}`,
    );
  const copy = copyOn(view, node, names.find(isHostPath) ?? names[0] ?? "");
  const advice = adviceFor(view, copy, { service, isDraining: true });
  return asWarning(
    "drain-keeps-task",
    `${taskName(task)} keeps running on ${host}, because its data is in ${volumes} there: ${advice}. To stop it, run "tsswarm node drain --force ${nodeArgument(view, copy)}"`,
  );
}
