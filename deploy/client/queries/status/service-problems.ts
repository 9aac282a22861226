// Finds the problems of services and of their stacks' deploys. Pure.

import { type Finding, crashLoop, deployFailed, updateFailed } from "../../../../proto/model/monitoring/conditions.ts";
import { canaryWaiting, cannotBeScheduled, taskFailed } from "../../../../proto/model/monitoring/service-conditions.ts";
import type { Release } from "../../../../proto/gen/releases.ts";
import type { Deployment } from "../../../../proto/gen/stacks.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedService, NormalizedTask } from "../../../../proto/model/objects.ts";
import { taskRoutesOf } from "../../../../proto/model/routes/routes.ts";
import { taskCounts } from "../../../../proto/model/service/counts.ts";
import { isGlobal, isJob } from "../../../../proto/model/service/mode.ts";
import { isOneOff } from "../../../../proto/model/service/one-off.ts";
import { DeploymentState, STACK_LABEL, hasEnded } from "../../../../proto/model/service/stack.ts";
import { Outcome } from "../../../../proto/model/service/stack-versions.ts";
import { isPaused, isRollback, isUpdateInProgress } from "../../../../proto/model/service/update-plan.ts";
import { groupBySlot } from "../../../../proto/model/task/slots.ts";
import { TaskState, isServing, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import { type Snapshot, latestDeployments } from "../snapshot.ts";
import { type Problem, type ProblemKind, problem } from "./problem.ts";
import type { Reports } from "./reads.ts";

export interface Evidence extends Omit<Reports, "unknown"> {
  readonly snapshot: Snapshot;
  readonly nowMs: number;
}

/** A new task may take this long to start before its replica counts as missing. */
const START_MS = 120_000;

export function stackOf({ spec }: NormalizedService): string {
  return spec.labels[STACK_LABEL] ?? "";
}

/** Leaves out those that are being removed, and the temporary ones of `service run`, whose caller gets the result. */
export function lastingServices({ services }: Snapshot): readonly NormalizedService[] {
  return [...services.values()].filter(({ pendingDelete, spec }) => !pendingDelete && !isOneOff(spec));
}

export function aboutService(service: NormalizedService): Pick<Problem, "object" | "services" | "stacks" | "subject"> {
  const { name } = service.spec;
  return { subject: name, object: { type: "service", ref: name }, stacks: [stackOf(service)], services: [name] };
}

export function serviceProblems(evidence: Evidence): readonly Problem[] {
  const deployments = latestDeployments(evidence.snapshot);
  return [
    ...lastingServices(evidence.snapshot).flatMap((service) => {
      const deployment = deployments.get(stackOf(service));
      return [...taskProblems(evidence, service, deployment), ...updateProblems(service, deployment)];
    }),
    ...deployProblems(evidence, deployments),
  ];
}

/** The down nodes that had the tasks which the service now lacks. */
export function lostNodes(snapshot: Snapshot, service: NormalizedService): readonly string[] {
  return [...groupBySlot(snapshot.tasksOf(service.id)).values()].flatMap((slot) => {
    const last = slot.find(({ nodeId }) => nodeId !== "");
    const isLost = last !== undefined && !isTerminal(last.status.state) && isDown(snapshot.nodes.get(last.nodeId));
    return isLost ? last.nodeId : [];
  });
}

function taskProblems(evidence: Evidence, service: NormalizedService, deployment?: Deployment): readonly Problem[] {
  const tasks = evidence.snapshot.tasksOf(service.id);
  const [failure] = isJob(service.spec)
    ? found(service, "Job failed", jobFailed(evidence, service, deployment))
    : [
        ...found(service, "Crash loop", crashLoop(service, tasks, evidence.nowMs)),
        ...found(service, "Task failed", taskFailed(service, tasks)),
      ];
  const known = [
    ...(failure ? [failure] : []),
    ...found(service, "Cannot be scheduled", cannotBeScheduled(service, tasks)),
  ];
  const isDeploying = deployment !== undefined && !hasEnded(deployment);
  return known.length > 0 || isDeploying
    ? known
    : found(service, "Missing replicas", replicasMissing(evidence, service));
}

/** A job that failed its deploy, such as a migration, is that deploy's reason, until the deploy is no longer listed. */
function jobFailed(evidence: Evidence, service: NormalizedService, deployment?: Deployment): Finding {
  const { nowMs, snapshot } = evidence;
  const isReason = hasFailed(deployment) && isDuring(deployment, service.jobStatus?.startedAtMs);
  if (isReason && (deployment.state !== DeploymentState.FAILED || !isCleared(evidence, deployment))) return "well";
  const tasks = snapshot.tasksOf(service.id);
  const failure = taskFailed(service, tasks);
  return typeof failure === "object" ? failure : crashLoop(service, tasks, nowMs);
}

function replicasMissing({ nowMs, operations = [], snapshot }: Evidence, service: NormalizedService): Finding {
  const { id, meta, spec, updateStatus } = service;
  const tasks = snapshot.tasksOf(id);
  const takesRequests = taskRoutesOf(spec).length + spec.endpoint.ports.length > 0;
  const { runningTasks, ...counts } = taskCounts(service, tasks, snapshot.nodes);
  // A global service wants no task if no node may run it.
  const desiredTasks = Math.max(counts.desiredTasks, Number(takesRequests && isGlobal(spec)));
  if (runningTasks >= desiredTasks || isJob(spec) || isUpdateInProgress(updateStatus)) return "well";
  if (isPaused(updateStatus) && typeof updateFailed(service) === "object") return "well";
  if (operations.some(({ subjects }) => subjects.some(({ kind, name }) => kind === "service" && name === spec.name)))
    return "well";
  const isExcused = ([task]: readonly NormalizedTask[]): boolean => {
    if (task === undefined || task.desiredState === TaskState.REMOVE || isServing(task)) return false;
    // A service without a restart policy may do its work and exit, unless its work is to answer.
    if (task.status.state === TaskState.COMPLETE) return !takesRequests;
    const isNew = task.quickFailures === 0 && nowMs - task.meta.createdAtMs < START_MS;
    return isNew && wantsToRun(task.desiredState) && !isDown(snapshot.nodes.get(task.nodeId));
  };
  const slots = [...groupBySlot(tasks).values()];
  // The leader creates the tasks of new slots a moment after the change.
  const uncreated = nowMs - meta.updatedAtMs < START_MS ? Math.max(0, desiredTasks - slots.length) : 0;
  if (runningTasks + uncreated + slots.filter(isExcused).length >= desiredTasks) return "well";
  return { objectName: spec.name, reason: `${runningTasks} of ${desiredTasks} tasks are running` };
}

/** An update has at most one problem. A deploy reports the updates that it made, and supersedes earlier rollbacks. */
function updateProblems(service: NormalizedService, deployment?: Deployment): readonly Problem[] {
  const { spec, updateStatus: status } = service;
  const isUndone = isRollback(status) && !isPaused(status);
  const isOlder = deployment !== undefined && (status?.startedAtMs ?? 0) <= endOf(deployment);
  if (isUndone ? isOlder : hasFailed(deployment) && isDuring(deployment, status?.startedAtMs)) return [];
  return [
    ...found(service, "Canary waiting", canaryWaiting(service)),
    ...found(service, isUndone ? "Update rolled back" : "Update failed", updateFailed(service)),
    ...found(service, "Update paused", isPaused(status) ? { objectName: spec.name, reason: status.message } : "well"),
  ].slice(0, 1);
}

function deployProblems(evidence: Evidence, deployments: ReadonlyMap<string, Deployment>): readonly Problem[] {
  return [...deployments.values()].flatMap((deployment) => {
    const { stack, state } = deployment;
    const failure = deployFailed(deployment);
    if (typeof failure !== "object" || isCleared(evidence, deployment)) return [];
    const newest = newestRelease(evidence, stack);
    const isOwn =
      newest !== undefined && newest.createdAtMs <= endOf(deployment) && newest.outcome !== Outcome.COMPLETE;
    return problem(state === DeploymentState.ROLLED_BACK ? "Deploy rolled back" : "Deploy failed", {
      subject: stack,
      reason: isOwn ? `release ${newest.number}: ${failure.reason}` : failure.reason,
      command: `tsswarm stack ps --no-trunc ${stack}`,
      object: { type: "stack", ref: stack },
      stacks: [stack],
    });
  });
}

/** Whether a release has succeeded since the deployment ended. */
function isCleared(evidence: Evidence, deployment: Deployment): boolean {
  const newest = newestRelease(evidence, deployment.stack);
  return newest?.outcome === Outcome.COMPLETE && newest.createdAtMs > endOf(deployment);
}

function newestRelease({ releases }: Evidence, stack: string): Release | undefined {
  return releases?.find((each) => each.stack === stack);
}

function hasFailed(deployment: Deployment | undefined): deployment is Deployment {
  return typeof deployFailed(deployment) === "object";
}

function endOf(deployment: Deployment): number {
  return hasEnded(deployment) ? (deployment.meta?.updatedAtMs ?? 0) : Infinity;
}

function isDuring(deployment: Deployment, atMs = 0): boolean {
  return atMs >= (deployment.meta?.createdAtMs ?? 0) && atMs <= endOf(deployment);
}

const COMMANDS: Readonly<Partial<Record<ProblemKind, string>>> = {
  "Job failed": "service logs --tail 50",
  "Canary waiting": "service promote",
  "Update rolled back": "service ps --no-trunc",
};

function found(service: NormalizedService, kind: ProblemKind, finding: Finding): readonly Problem[] {
  if (typeof finding !== "object") return [];
  const { reason, taskId } = finding;
  const command = `tsswarm ${COMMANDS[kind] ?? "why"} ${service.spec.name}`;
  const task = taskId === undefined ? {} : { object: { type: "task", ref: taskId } };
  return [problem(kind, { ...aboutService(service), ...task, reason, command })];
}
