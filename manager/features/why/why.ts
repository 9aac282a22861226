// `tsswarm why`: explains what is holding up a task or service. It runs the scheduler's own filters on the committed
// state, and reads large clusters in batches to keep the manager responsive.

import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { RefRequest, WhyResponse, WhyTask } from "../../../proto/gen/control.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isInMaintenanceMode, routeName, routesOf } from "../../../proto/model/routes/routes.ts";
import { withBackupAges } from "../../../proto/model/volume/backup-age.ts";
import { isPerSlot, mountedBy } from "../../../proto/model/volume/storage.ts";
import { TaskState, isFailed, wantsToRun } from "../../../proto/model/task/state.ts";
import { canarySummary } from "../../../proto/model/routes/canary-text.ts";
import { isPaused, probationSummary } from "../../../proto/model/service/update-plan.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { lostWritesNote, onePerGroup, protectionNote } from "../../../proto/model/volume/protection.ts";
import { LoadBook } from "../../mechanisms/placement/load-book.ts";
import { displacedPredecessor } from "../../mechanisms/placement/standby.ts";
import { incompleteProblem } from "../../mechanisms/routing/protection/restored.ts";
import { passwordsOf, resourceProblem } from "../../mechanisms/routing/resources.ts";
import type { Store } from "../../persistence/store/store.ts";
import { slotKey } from "../../persistence/store/slot-name.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { notFound } from "../../mechanisms/calls/resolve.ts";
import { findService } from "../../lifecycle/services/services.ts";
import { findTask } from "../../lifecycle/services/tasks.ts";
import { compareText } from "../../../proto/base/text.ts";
import { certificateNotes } from "./certificates.ts";
import { startFirstAdvice, whyNotPlaced } from "./placement.ts";
import { reasonFor } from "./reason.ts";

export interface WhyDeps {
  readonly store: Store;
  readonly clock: Clock;
  /** Only the leader's autoscaler knows a service's load. */
  readonly explainScaling?: (view: ReadTx, service: NormalizedService) => readonly string[];
}

interface ReadDeps extends Pick<WhyDeps, "explainScaling"> {
  readonly store: Pick<Store, "view">;
  readonly clock: Pick<Clock, "now" | "sleep">;
}

const TASKS_MAX = 100;
const HISTORY_MAX = 5;
/** Maximum node verdicts in one response, across all tasks. */
const VERDICTS_MAX = 1_000;

/** Throws NotFound if the reference matches neither a service nor a task. */
export async function why(deps: ReadDeps, { ref }: RefRequest, { signal }: CallContext): Promise<WhyResponse> {
  const { store, clock } = deps;
  const found = findSubject(store.view(), ref);
  const book = LoadBook.unread(store.view());
  while (!book.sync(store.view())) await clock.sleep(0, signal);
  const view = store.view();
  const now = clock.now();
  // Equivalent tasks get the same verdicts, so only the first one lists them.
  const reported = new Set<string>();
  let room = VERDICTS_MAX;
  const tasks = found.tasks.map((task): WhyTask => {
    const node = view.nodes.get(task.nodeId);
    const answer = {
      task,
      reason: reasonFor(view, task, now),
      hostname: node === undefined ? "" : nodeName(node),
      history: [...failuresBefore(view, task)],
    };
    const kind = `${task.specVersion}/${task.slot === 0 ? task.nodeId : task.spec.container.mounts.some(isPerSlot) ? task.slot : ""}`;
    if (!isUnscheduled(task) || reported.has(kind)) return { ...answer, verdicts: [], remedies: [] };
    reported.add(kind);
    const placing = book.without(displacedPredecessor(view, task), () => whyNotPlaced(view, book, { task, room }));
    room -= placing.verdicts.length;
    const isRefused = !placing.verdicts.some(({ accepted }) => accepted);
    return {
      ...answer,
      ...placing,
      ...(isRefused ? startFirstAdvice(view, book, { task, remedies: placing.remedies }) : {}),
    };
  });
  const certificates = found.service === undefined ? [] : certificateNotes(view, found.service, now);
  const routes = found.service === undefined ? [] : routeNotes(view, found.service);
  const scaling = (found.service && deps.explainScaling?.(view, found.service)) ?? [];
  const aged = tasks.map((each) => ({ ...each, reason: withBackupAges(each.reason, now) }));
  return {
    tasks: aged,
    certificates,
    routes,
    scaling,
    volumes: volumeNotes(view, found.tasks),
    reason: found.service === undefined ? "" : reasonOf(found.service),
  };
}

interface Found {
  readonly service: NormalizedService | undefined;
  readonly tasks: readonly NormalizedTask[];
}

/** Throws NotFound. */
export function findSubject(view: ReadTx, ref: string): Found {
  try {
    const service = findService(view, ref);
    return { service, tasks: currentTasks(view, service) };
  } catch (error) {
    if (!isSwarmError(error, "NotFound")) throw error;
  }
  try {
    return { service: undefined, tasks: [findTask(view, ref)] };
  } catch (error) {
    if (isSwarmError(error, "NotFound")) throw notFound("service or task", ref);
    throw error;
  }
}

/** Returns each slot's newest desired task, or else its newest task. Tasks that are not running come first. */
function currentTasks(view: ReadTx, { id }: NormalizedService): readonly NormalizedTask[] {
  const slots = new Map<string, NormalizedTask>();
  for (const task of view.tasks.byService(id)) {
    const known = slots.get(slotKey(task));
    if (known === undefined || rank(task) > rank(known)) slots.set(slotKey(task), task);
  }
  const trouble = (task: NormalizedTask): number =>
    isUnscheduled(task) ? 2 : task.status.state === TaskState.RUNNING ? 0 : 1;
  return [...slots.values()]
    .sort((a, b) => trouble(b) - trouble(a) || a.slot - b.slot || compareText(a.nodeId, b.nodeId))
    .slice(0, TASKS_MAX);
}

function rank(task: NormalizedTask): number {
  return task.generation + (wantsToRun(task.desiredState) ? 2 ** 32 : 0);
}

function isUnscheduled(task: NormalizedTask): boolean {
  return task.status.state < TaskState.ASSIGNED && wantsToRun(task.desiredState);
}

function failuresBefore(view: ReadTx, task: NormalizedTask): readonly NormalizedTask[] {
  return [...view.tasks.bySlot(task)]
    .filter(({ generation, status }) => generation <= task.generation && isFailure(status.state))
    .sort((a, b) => b.generation - a.generation)
    .slice(0, HISTORY_MAX);
}

function isFailure(state: TaskState): boolean {
  return isFailed(state) || state === TaskState.ORPHANED;
}

export function reasonOf({ updateStatus }: NormalizedService): string {
  return isPaused(updateStatus)
    ? `the update is paused: ${updateStatus.message}`
    : probationSummary(updateStatus) || canarySummary(updateStatus);
}

function volumeNotes(view: ReadTx, tasks: readonly NormalizedTask[]): readonly string[] {
  const copies = [...new Set(tasks.flatMap(mountedBy))].flatMap((name) => view.volumes.byName(name));
  return [...onePerGroup(copies).map(protectionNote), ...copies.map(lostWritesNote)].filter(
    (note) => note !== undefined,
  );
}

/** Explains for `tsswarm why` which of a service's routes turn requests away although its tasks may be serving. */
function routeNotes(view: ReadTx, service: NormalizedService): readonly string[] {
  return routesOf(service.spec).flatMap((route) => {
    const name = routeName(route);
    if (isInMaintenanceMode(service, route))
      return `route ${name} is in maintenance: end it with \`tsswarm route maintenance off ${name}\``;
    const problem = resourceProblem(view, route) ?? incompleteProblem(route, passwordsOf(view, route));
    return problem === undefined ? [] : `route ${name}: ${problem}`;
  });
}
