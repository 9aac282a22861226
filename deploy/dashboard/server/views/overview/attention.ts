// Lists the problems in the stored state, worst first. It only labels and orders the conditions that
// proto/model/monitoring/ defines.

import {
  type Finding,
  crashLoop,
  deployFailed,
  diskFull,
  memoryFull,
  nodeDown,
  updateFailed,
} from "../../../../../proto/model/monitoring/conditions.ts";
import {
  canaryWaiting,
  cannotBeScheduled,
  taskFailed,
} from "../../../../../proto/model/monitoring/service-conditions.ts";
import {
  backupFailed,
  backupOverdue,
  replicaTrouble,
  backupScheduleEnded,
  backupSeriesLeft,
  restoreTestFailed,
  volumeFull,
} from "../../../../../proto/model/monitoring/volume-conditions.ts";
import type { NormalizedNode, NormalizedService, NormalizedTask } from "../../../../../proto/model/objects.ts";
import type { Deployment } from "../../../../../proto/gen/stacks.ts";
import { isJob } from "../../../../../proto/model/service/mode.ts";
import { DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { isPaused, isRollback } from "../../../../../proto/model/service/update-plan.ts";
import { volumeFailedOver, volumeUnprotected } from "../../../../../proto/model/monitoring/failover-conditions.ts";
import type { AttentionItem, Tone } from "../../../api/common.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { byText } from "../../../api/order.ts";
import { activeServices } from "../find.ts";
import { latestDeployments } from "../stack-deployments.ts";

/** Worst first. */
const TONES = {
  "Node down": "error",
  "Crash loop": "error",
  "Task failed": "error",
  "Deploy failed": "error",
  "Update failed": "error",
  "Job failed": "error",
  "Backup failed": "error",
  "Restore test failed": "error",
  "New backup series": "warning",
  "Backup schedule ended": "warning",
  "Backup overdue": "warning",
  "Volume failed over": "warning",
  "Volume unprotected": "warning",
  "Replica outdated or missing": "warning",
  "Disk nearly full": "warning",
  "Volume nearly full": "warning",
  "Low on memory": "warning",
  "Cannot be scheduled": "warning",
  "Deploy rolled back": "warning",
  "Update rolled back": "warning",
  "Update paused": "warning",
  "Canary waiting": "busy",
} as const satisfies Readonly<Record<string, Tone>>;
const ORDER = Object.keys(TONES);

type Problem = Omit<AttentionItem, "tone"> & { readonly label: keyof typeof TONES };

export interface Attention {
  readonly items: readonly AttentionItem[];
  readonly troubledServices: number;
}

export function attentionOf(snapshot: Snapshot, nowMs: number): Attention {
  const ofServices = activeServices(snapshot).map((service) => [
    ...taskProblems(service, snapshot.tasksOf(service.id), nowMs),
    ...updateProblems(service),
  ]);
  const items = [
    ...snapshot.nodes.values().flatMap(nodeProblems),
    ...ofServices.flat(),
    ...latestDeployments(snapshot).values().flatMap(stackProblems),
    ...volumeProblems(snapshot, nowMs),
  ]
    .sort((a, b) => ORDER.indexOf(a.label) - ORDER.indexOf(b.label) || byText(a.subject, b.subject))
    .map((problem) => ({ ...problem, tone: TONES[problem.label] }));
  return { items, troubledServices: ofServices.filter(({ length }) => length > 0).length };
}

function* nodeProblems(node: NormalizedNode): Generator<Problem> {
  const [down, full, path] = [nodeDown(node), diskFull(node), ["nodes", node.id]];
  if (typeof down === "object") yield { label: "Node down", subject: down.objectName, reason: down.reason, path };
  const low = memoryFull(node);
  if (typeof low === "object") yield { label: "Low on memory", subject: low.objectName, reason: low.reason, path };
  if (typeof full === "object")
    yield {
      label: "Disk nearly full",
      subject: full.objectName,
      reason: 'run "tsswarm system df" there to see usage and "tsswarm system prune" to free space',
      path,
    };
}

function* taskProblems(
  service: NormalizedService,
  tasks: readonly NormalizedTask[],
  nowMs: number,
): Generator<Problem> {
  const [failure] = [
    ...serviceProblem("Crash loop", crashLoop(service, tasks, nowMs)),
    ...serviceProblem(isJob(service.spec) ? "Job failed" : "Task failed", taskFailed(service, tasks)),
  ];
  if (failure !== undefined) yield failure;
  yield* serviceProblem("Cannot be scheduled", cannotBeScheduled(service, tasks));
}

/** An update has at most one problem, the first that applies. */
function updateProblems(service: NormalizedService): readonly Problem[] {
  const { spec, updateStatus: status } = service;
  const failure = isRollback(status) && !isPaused(status) ? "Update rolled back" : "Update failed";
  return [
    ...serviceProblem("Canary waiting", canaryWaiting(service)),
    ...serviceProblem(failure, updateFailed(service)),
    ...serviceProblem("Update paused", isPaused(status) ? { objectName: spec.name, reason: status.message } : "well"),
  ].slice(0, 1);
}

function serviceProblem(label: Problem["label"], found: Finding): readonly Problem[] {
  if (typeof found !== "object") return [];
  const { objectName: subject, reason, taskId } = found;
  return [{ label, subject, reason, path: taskId === undefined ? ["services", subject] : ["tasks", taskId] }];
}

function* stackProblems(deployment: Deployment): Generator<Problem> {
  const failed = deployFailed(deployment);
  if (typeof failed !== "object") return;
  const label = deployment.state === DeploymentState.ROLLED_BACK ? "Deploy rolled back" : "Deploy failed";
  yield { label, subject: deployment.stack, reason: failed.reason, path: ["stacks", deployment.stack] };
}

function* volumeProblems(snapshot: Snapshot, nowMs: number): Generator<Problem> {
  const { backupStates, restoreTests, volumeJobs, volumes } = snapshot;
  const problem = (label: Problem["label"], found: Finding, name: string): readonly Problem[] =>
    typeof found === "object"
      ? [{ label, subject: found.objectName, reason: found.reason, path: ["volumes", name] }]
      : [];
  for (const state of backupStates.values()) {
    yield* problem("New backup series", backupSeriesLeft(state), state.volume);
    yield* problem("Backup schedule ended", backupScheduleEnded(state), state.volume);
    yield* problem("Backup failed", backupFailed(state), state.volume);
    yield* problem("Backup overdue", backupOverdue(state, nowMs), state.volume);
  }
  for (const test of restoreTests.values())
    yield* problem("Restore test failed", restoreTestFailed([test]), test.volume);
  const named = Map.groupBy(activeServices(snapshot), ({ spec }) => spec.name);
  const jobs = Map.groupBy(volumeJobs.values(), ({ volume }) => volume);
  for (const [name, copies] of Map.groupBy(volumes.values(), (copy) => copy.name)) {
    yield* problem("Volume nearly full", volumeFull(copies), name);
    yield* problem("Volume unprotected", volumeUnprotected(copies, nowMs), name);
    yield* problem("Volume failed over", volumeFailedOver(copies), name);
    const users = copies.flatMap(({ homeOf }) => homeOf).flatMap((each) => named.get(each) ?? []);
    yield* problem(
      "Replica outdated or missing",
      replicaTrouble({ copies, services: users, jobs: jobs.get(name) ?? [] }, nowMs),
      name,
    );
  }
}
