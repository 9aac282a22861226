// Summarizes a service in one row, with one status.

import { shortImageName } from "../../../../../proto/model/image/service-image.ts";
import { crashLoop } from "../../../../../proto/model/monitoring/conditions.ts";
import { effectivePorts } from "../../../../../proto/model/network/port.ts";
import type { NormalizedService, NormalizedTask } from "../../../../../proto/model/objects.ts";
import { routesOf, siteNames } from "../../../../../proto/model/routes/routes.ts";
import { type TaskCounts, taskCounts } from "../../../../../proto/model/service/counts.ts";
import { isJob, modeOf, scheduleOf } from "../../../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { isPaused, isUpdateInProgress } from "../../../../../proto/model/service/update-plan.ts";
import { TaskState, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { labelTexts } from "../../../../client/describe/labels.ts";
import { portText, replicasText } from "../../../../client/describe/service/summary.ts";
import { scheduleText } from "../../../../client/describe/service/mode.ts";
import type { Status } from "../../../api/common.ts";
import type { JobSummary, ServiceRow, ServiceSummary } from "../../../api/services.ts";
import type { ViewContext } from "../../handlers.ts";
import { runStatus } from "./runs.ts";
import { updateStatusOf } from "./update.ts";

export type Cluster = Pick<ViewContext, "snapshot" | "nowMs">;

/** Sorted by name. */
export function serviceRows(cluster: Cluster, services: readonly NormalizedService[]): readonly ServiceRow[] {
  return services.map((service) => serviceSummary(cluster, service)).sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function serviceSummary({ nowMs, snapshot }: Cluster, service: NormalizedService): ServiceSummary {
  const { id, meta, revision, spec } = service;
  const tasks = snapshot.tasksOf(id);
  const counts = taskCounts(service, tasks, snapshot.nodes);
  const loop = crashLoop(service, tasks, nowMs);
  const crash = typeof loop === "object" ? { taskId: loop.taskId ?? "", reason: loop.reason } : undefined;
  return {
    id,
    name: spec.name,
    stack: spec.labels[STACK_LABEL] ?? "",
    mode: modeOf(spec),
    status: statusOf(service, { tasks, counts, isCrashing: crash !== undefined }),
    replicas: replicasText(spec, counts),
    image: shortImageName(spec.task.container),
    ports: effectivePorts(service).map(portText),
    sites: routesOf(spec).flatMap(siteNames),
    labels: labelTexts(spec.labels).toSorted(),
    updatedAtMs: meta.updatedAtMs,
    job: isJob(spec) ? jobSummary(service) : undefined,
    revision,
    hasRoutes: routesOf(spec).length > 0,
    autoscales: spec.autoscale !== undefined,
    crash,
  };
}

function statusOf(
  { jobStatus, pendingDelete, spec, updateStatus }: NormalizedService,
  info: { readonly tasks: readonly NormalizedTask[]; readonly counts: TaskCounts; readonly isCrashing: boolean },
): Status {
  const { counts, isCrashing, tasks } = info;
  if (pendingDelete) return { tone: "busy", label: "Removing" };
  if (isCrashing) return { tone: "error", label: "Crash loop" };
  if (isJob(spec)) return runStatus(tasks.filter((task) => task.jobIteration === jobStatus?.iteration));
  if (isPaused(updateStatus) || isUpdateInProgress(updateStatus)) return updateStatusOf(updateStatus);
  if (counts.desiredTasks === 0) return { tone: "neutral", label: "No tasks" };
  if (counts.runningTasks >= counts.desiredTasks) return { tone: "ok", label: "Running" };
  const starting = tasks.filter(
    ({ desiredState, restarts, status }) =>
      wantsToRun(desiredState) &&
      status.state < TaskState.RUNNING &&
      (status.error === "" || status.closedPorts?.listeners.length === 0) &&
      restarts === 0,
  );
  if (counts.runningTasks + starting.length >= counts.desiredTasks) return { tone: "busy", label: "Starting" };
  return counts.runningTasks === 0 ? { tone: "error", label: "Not running" } : { tone: "warning", label: "Degraded" };
}

function jobSummary({ jobStatus, spec }: NormalizedService): JobSummary {
  const schedule = scheduleOf(spec);
  const { message = "", nextRunAtMs = 0, skipped = 0, startedAtMs = 0 } = jobStatus ?? {};
  return {
    schedule: schedule === undefined ? "" : scheduleText(schedule),
    nextRunAtMs,
    skipped,
    message,
    lastRunAtMs: startedAtMs,
  };
}
