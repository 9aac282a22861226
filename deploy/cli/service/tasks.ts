// The table of `service ps` and `node ps`: the tasks of each slot, newest first, older ones marked as history.

import { capitalize } from "../../../proto/base/text.ts";
import { humanDuration } from "../../../proto/base/units.ts";
import { labeled, reworded } from "../../../proto/base/warning.ts";
import { type Task, NodeStatus_State } from "../../../proto/gen/objects.ts";
import { disconnectDeadline } from "../../../proto/model/service/disconnect.ts";
import {
  type NormalizedNode,
  type NormalizedServiceSpec,
  type NormalizedTask,
  normalizeNode,
  normalizeService,
  normalizeTask,
} from "../../../proto/model/objects.ts";
import { imageWithDigest, shortImageName } from "../../../proto/model/image/service-image.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { isTerminal, taskStateName, wantsToRun } from "../../../proto/model/task/state.ts";
import { isPulling } from "../../../proto/model/task/status.ts";
import { withBackupAges } from "../../../proto/model/volume/backup-age.ts";
import { volumeErrorOf, volumeWarningOf } from "../../../proto/model/volume/wait.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { volumeNotes } from "../../client/operations/service/progress/volume-notes.ts";
import { portText } from "../../client/describe/service/summary.ts";
import { portConflictWarning } from "../../client/operations/service/port-conflicts.ts";
import { type Context, warn } from "../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";
import { SHORT_ID } from "../../client/describe/table.ts";
import { ellipsis } from "../format/ellipsis.ts";

export interface TaskListOptions extends ListOptions {
  /** False with --no-trunc. */
  readonly trunc?: boolean;
  /** False with --no-resolve. */
  readonly resolve?: boolean;
}

const COLUMNS: Columns = [
  ["ID", "ID"],
  ["NAME", "Name"],
  ["IMAGE", "Image"],
  ["NODE", "Node"],
  ["DESIRED STATE", "DesiredState"],
  ["CURRENT STATE", "CurrentState"],
  ["ERROR", "Error"],
  ["PORTS", "Ports"],
];

const ERROR_LENGTH_MAX = 30;
/** The manager's limit on the number of values in one filter. */
export const FILTER_VALUES_MAX = 256;

export async function printTasks(context: Context, tasks: readonly Task[], options: TaskListOptions): Promise<void> {
  const control = await context.control();
  const { nodes, programPorts } = await collectPages(control.listNodes({ filters: [] }, { signal: context.signal }));
  const known = new Map(nodes.map(normalizeNode).map((node) => [node.id, node]));
  const sorted = tasks.map(normalizeTask).sort(inOrder);
  const lost = new Map(sorted.flatMap((task) => withDownNode(task, known)));
  const policies = await policiesOf(context, [...lost.keys()]);
  const rows = sorted.map((task, index) =>
    taskRow(task, {
      ...namesOf(task, options.resolve === false ? undefined : known),
      error:
        task.status.error ||
        disconnectNote(lost.get(task), policies.get(task.serviceId), context.now()) ||
        (volumeWarningOf(task) ?? ""),
      truncate: options.trunc !== false,
      isHistory: sameSlot(sorted[index - 1], task),
      now: context.now(),
    }),
  );
  printList(context, { rows, columns: COLUMNS, id: "ID" }, options);
  if (options.quiet !== true && options.trunc !== false)
    for (const note of volumeNotes(sorted, (task) => volumeErrorOf(task) ?? volumeWarningOf(task)))
      warn(context, labeled(reworded(note, (text) => withBackupAges(text, context.now()))));
  const services = new Set(tasks.map(({ serviceId }) => serviceId));
  if (options.quiet !== true)
    for (const port of programPorts.filter(({ serviceId }) => services.has(serviceId)))
      warn(context, portConflictWarning(port));
}

/** Returns IDs instead of names if `nodes` is undefined. */
function namesOf(
  task: NormalizedTask,
  nodes: ReadonlyMap<string, NormalizedNode> | undefined,
): { readonly name: string; readonly node: string } {
  if (nodes === undefined) return { name: taskName({ ...task, serviceName: task.serviceId }), node: task.nodeId };
  return { name: taskName(task), node: nodes.get(task.nodeId)?.description.hostname ?? task.nodeId };
}

/** Pairs the task with its node if the task should be running and the node is down. */
function withDownNode(
  task: NormalizedTask,
  nodes: ReadonlyMap<string, NormalizedNode>,
): readonly (readonly [NormalizedTask, NormalizedNode])[] {
  const node = nodes.get(task.nodeId);
  const isLost = node?.status.state === NodeStatus_State.DOWN && wantsToRun(task.desiredState);
  return isLost && !isTerminal(task.status.state) ? [[task, node]] : [];
}

/** The specs of the tasks' services, by service ID. */
async function policiesOf(
  context: Context,
  tasks: readonly NormalizedTask[],
): Promise<ReadonlyMap<string, NormalizedServiceSpec>> {
  if (tasks.length === 0) return new Map();
  const control = await context.control();
  const ids = [...new Set(tasks.map(({ serviceId }) => serviceId))];
  const filters = ids.length > FILTER_VALUES_MAX ? [] : [{ key: "id", values: ids }];
  const { services } = await collectPages(control.listServices({ filters }, { signal: context.signal }));
  return new Map(
    services.flatMap(({ service }) =>
      service === undefined ? [] : [[service.id, normalizeService(service).spec] as const],
    ),
  );
}

/** The ERROR column for a task whose node is down: says whether and when the task will be replaced. */
export function disconnectNote(
  node: Pick<NormalizedNode, "status"> | undefined,
  spec: Pick<NormalizedServiceSpec, "onDisconnect"> | undefined,
  nowMs: number,
): string {
  if (node === undefined) return "";
  const until = spec === undefined ? -Infinity : disconnectDeadline(spec, node);
  if (until <= nowMs) return "node is down";
  return until === Infinity
    ? "node is down; kept"
    : `node down; moved in ${humanDuration(until - nowMs).toLowerCase()}`;
}

function inOrder(a: NormalizedTask, b: NormalizedTask): number {
  if (a.serviceName !== b.serviceName) return a.serviceName < b.serviceName ? -1 : 1;
  if (a.slot !== b.slot) return a.slot - b.slot;
  if (a.slot === 0 && a.nodeId !== b.nodeId) return a.nodeId < b.nodeId ? -1 : 1;
  return b.meta.createdAtMs - a.meta.createdAtMs || b.meta.version - a.meta.version;
}

function sameSlot(previous: NormalizedTask | undefined, task: NormalizedTask): boolean {
  return previous?.serviceId === task.serviceId && taskName(previous) === taskName(task);
}

function taskRow(
  task: NormalizedTask,
  view: {
    readonly name: string;
    readonly node: string;
    readonly error: string;
    readonly truncate: boolean;
    readonly isHistory: boolean;
    readonly now: number;
  },
): Row {
  const { error, name } = view;
  return {
    ID: view.truncate ? task.id.slice(0, SHORT_ID) : task.id,
    Name: view.isHistory ? ` \\_ ${name}` : name,
    Image: view.truncate ? shortImageName(task.spec.container) : imageWithDigest(task.spec.container),
    Node: view.node,
    DesiredState: capitalize(taskStateName(task.desiredState)),
    CurrentState: currentState(task, view.now),
    Error: error === "" ? "" : `"${view.truncate ? ellipsis(error, ERROR_LENGTH_MAX) : error}"`,
    Ports: task.status.ports.map(portText).join(","),
  };
}

/** For example "Running 5 minutes ago". Includes the progress of an image pull. */
function currentState({ status }: NormalizedTask, nowMs: number): string {
  const since = `${capitalize(taskStateName(status.state))} ${humanDuration(Math.max(0, nowMs - status.atMs)).toLowerCase()} ago`;
  return isPulling(status) ? `${since}, ${status.message}` : since;
}
