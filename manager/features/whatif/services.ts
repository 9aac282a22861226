// Predicts how many tasks each service keeps and gets back, and explains the missing ones.

import { count, plural } from "../../../proto/base/text.ts";
import { humanDuration } from "../../../proto/base/units.ts";
import { DisconnectPolicy_Action } from "../../../proto/gen/specs.ts";
import { Impact, Impact_Outcome } from "../../../proto/gen/whatif.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isGlobal, scheduleOf } from "../../../proto/model/service/mode.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import { failsOver } from "../../../proto/model/volume/sized.ts";
import { dataTitle } from "../../../proto/model/volume/host-path.ts";
import { whyNotPlaced } from "../why/placement.ts";
import { LoadBook } from "../../mechanisms/placement/load-book.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { awaitedData } from "../../mechanisms/volumes/per-node.ts";
import { plannedTask } from "../../mechanisms/volumes/placement/slots.ts";
import { earlierWriters } from "../../mechanisms/volumes/writers.ts";
import { type Outage, replacementOf, runningTasks } from "./outage.ts";
import { emptiedVolumes } from "./volumes.ts";
import { frozenVolumeOf } from "./failover.ts";

const { DEGRADED, LOST, RECOVERS } = Impact_Outcome;
const books = new WeakMap<ReadTx, LoadBook>();

interface Cause {
  readonly detail: string;
  readonly remedy: string;
  /** A node would take the task if it reserved nothing. */
  readonly lacksRoom?: boolean;
}

export function serviceImpacts(outage: Outage, service: NormalizedService): readonly Impact[] {
  const running = runningTasks(outage.before, service.id);
  const tasksBefore = running.length;
  const tasksSurviving = runningTasks(outage.cut, service.id).length;
  const tasksAfter = runningTasks(outage.after, service.id).filter(
    (task) => frozenVolumeOf(outage, task) === undefined,
  ).length;
  const expected = outage.hasQuorum ? runningTasks(outage.baseline, service.id).length : tasksBefore;
  // A service that is between two tasks, as in a move or a restart, has none to lose but may not come back.
  if (tasksSurviving === tasksBefore && tasksAfter >= Math.min(expected, tasksBefore || 1))
    return scheduleImpacts(outage, service);
  const subject = { objectId: service.id, name: service.spec.name };
  const counts = { ...subject, kind: "service", tasksBefore, tasksSurviving, tasksAfter };
  if (tasksAfter > 0 && tasksAfter >= expected) return [{ ...counts, ...recovery(outage, running) }];
  const { detail, remedy, lacksRoom } = causeOf(outage, service);
  const outcome = tasksAfter === 0 ? LOST : DEGRADED;
  const left =
    tasksAfter === 0
      ? "no task runs"
      : `${tasksAfter} of ${count(Math.max(expected, tasksBefore), "task")} ${plural(tasksAfter, "runs", "run")}`;
  const impact = { ...counts, outcome, detail: `${left}: ${detail}`, remedy };
  if (lacksRoom !== true) return [impact];
  const room = `the other nodes have no room for the reservations of ${count(expected - tasksAfter, "task")}`;
  return [impact, Impact.create({ ...subject, kind: "capacity", outcome, detail: room, remedy })];
}

function recovery(outage: Outage, running: readonly NormalizedTask[]): Pick<Impact, "outcome" | "detail" | "remedy"> {
  const lost = running.filter(({ nodeId }) => outage.failedIds.includes(nodeId));
  const restart = `${lost.length} of ${count(running.length, "task")} ${plural(lost.length, "restarts", "restart")} elsewhere`;
  if (lost.some((task) => emptiedVolumes(outage, task).length > 0))
    return {
      outcome: DEGRADED,
      detail: `${restart} without the data`,
      remedy: 'give each task its own volume, and set "--on-volume-unavailable wait"',
    };
  const delayMs = Math.max(...lost.map((task) => replacementOf(outage, task)?.runningAtMs ?? 0)) - outage.now;
  const detail = delayMs < 1_000 ? restart : `${restart} after ${humanDuration(delayMs).toLowerCase()}`;
  if (lost.length < running.length) return { outcome: RECOVERS, detail, remedy: "" };
  const hasOneWriter = lost.some(({ spec }) => spec.container.mounts.some(failsOver));
  const remedy = hasOneWriter ? "" : "to avoid the downtime, run replicas on nodes that do not fail together";
  return { outcome: RECOVERS, detail: `${detail}; the service is down until then`, remedy };
}

function causeOf(outage: Outage, service: NormalizedService): Cause {
  const { id, spec } = service;
  if (isGlobal(spec))
    return { detail: "global tasks are not replaced", remedy: "to keep more tasks, let the service run on more nodes" };
  const [frozen] = runningTasks(outage.after, id).flatMap((task) => frozenVolumeOf(outage, task) ?? []);
  if (frozen !== undefined)
    return { detail: `volume ${frozen} is frozen`, remedy: "keep the quorum or the volume's standby" };
  if (!outage.hasQuorum) return { detail: "there is no quorum to replace tasks", remedy: "keep the quorum" };
  if (spec.onDisconnect.action === DisconnectPolicy_Action.KEEP)
    return {
      detail: "its tasks wait for their node",
      remedy: `run "tsswarm service update --on-disconnect replace ${spec.name}"`,
    };
  const pending = outage.after.tasks
    .byService(id)
    .filter(({ desiredState, status }) => wantsToRun(desiredState) && status.state < TaskState.ASSIGNED);
  const task = pending.find((each) => outage.before.tasks.get(each.id) === undefined) ?? pending[0];
  if (task !== undefined) return whyPending(outage, service, task);
  return {
    detail: "new tasks do not start",
    remedy: `make sure that other nodes can get its image, and look for failing tasks with "tsswarm why ${spec.name}"`,
  };
}

function whyPending({ after, failedIds }: Outage, service: NormalizedService, task: NormalizedTask): Cause {
  const data = awaitedData(after, service, task).find(({ copies }) =>
    copies.every(({ nodeId }) => failedIds.includes(nodeId)),
  );
  if (data !== undefined)
    return {
      detail: `it waits for ${dataTitle(data.name)}`,
      remedy: `after the failure, recover ${dataTitle(data.name)}`,
    };
  const { lostMount, node } = earlierWriters(after, service, task).find((each) => each.lostMount !== undefined) ?? {};
  if (lostMount !== undefined && node !== undefined)
    return {
      detail: `its task on ${nodeName(node)} may still write to the shared storage at ${lostMount.target}`,
      remedy: `after the failure, make sure that it has stopped and run "tsswarm node drain --force ${nodeName(node)}"; if several tasks may write at once, run "tsswarm service update --mount-update dst=${lostMount.target},multi-writer ${service.spec.name}"`,
    };
  const reservations = { ...task.spec.reservations, nanoCpus: 0, memoryBytes: 0 };
  const lacksRoom = !fits(after, task) && fits(after, { ...task, spec: { ...task.spec, reservations } });
  return {
    lacksRoom,
    detail: task.status.error || "no suitable node",
    remedy: lacksRoom
      ? "add a node, or lower the reservations"
      : "add a suitable node, or relax the service's placement",
  };
}

/** A scheduled job has no task between its runs, but still needs a node. */
function scheduleImpacts(outage: Outage, service: NormalizedService): readonly Impact[] {
  if (scheduleOf(service.spec) === undefined || !outage.hasQuorum) return [];
  const task = plannedTask({ service, slot: 1 }, "");
  if (fits(outage.after, task) || !fits(outage.baseline, task)) return [];
  const { detail, remedy } = whyPending(outage, service, task);
  const subject = { kind: "service", objectId: service.id, name: service.spec.name };
  return [Impact.create({ ...subject, outcome: LOST, detail: `its next run cannot start: ${detail}`, remedy })];
}

function fits(view: ReadTx, task: NormalizedTask): boolean {
  const book = books.get(view) ?? LoadBook.of(view);
  books.set(view, book);
  return whyNotPlaced(view, book, { task, room: 1 }).verdicts.some(({ accepted }) => accepted);
}
