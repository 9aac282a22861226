// A deployer's limits: totals of replicas, CPU and memory over their stacks, the exclusion of managers, and user
// namespaces.

import { sum } from "../../../proto/base/arrays.ts";
import { printBytes, printCpus } from "../../../proto/base/units.ts";
import {
  type NormalizedServiceSpec,
  type NormalizedTaskSpec,
  normalizeServiceSpec,
} from "../../../proto/model/objects.ts";
import { parseConstraint } from "../../../proto/model/service/constraint.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { specStillNeeded } from "../../../proto/model/service/working-spec.ts";
import { TaskState, wantsToRun } from "../../../proto/model/task/state.ts";
import { USERNS_PRIVATE } from "../../../proto/model/task/userns.ts";
import { NOT_ON_MANAGERS } from "../../../proto/model/users/needs.ts";
import { specAfterFailedDeploy } from "../../lifecycle/services/last-working.ts";
import { activeDeploymentSteps, isOnDownNode, serviceLabelsOf } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { peakTasks } from "../../lifecycle/users/quotas/scope.ts";
import type { Review } from "./review.ts";
import { type SpecChange, isReduction, peakExtraTasks } from "./service-change.ts";

/** Nodes round a smaller limit up to the kernel's minimum quota. */
const NANO_CPUS_MIN = 10_000_000;
/**
 * A stopping task no longer counts toward the totals, but runs until its grace period ends, so that period is limited.
 */
const STOP_GRACE_MINUTES_MAX = 10;

interface Measure {
  readonly key: "replicas" | "nanoCpus" | "memoryBytes";
  readonly noun: string;
  readonly perTask: (task: NormalizedTaskSpec) => number;
  readonly print: (amount: number) => string;
}

/**
 * A task counts with the larger of its limit and its reservation, because a reservation also keeps resources from other
 * stacks.
 */
const MEASURES: readonly Measure[] = [
  { key: "replicas", noun: "replicas", perTask: () => 1, print: String },
  {
    key: "nanoCpus",
    noun: "CPUs",
    print: printCpus,
    perTask: ({ limits, reservations }) =>
      Math.max(limits.nanoCpus && NANO_CPUS_MIN, limits.nanoCpus, reservations.nanoCpus),
  },
  {
    key: "memoryBytes",
    noun: "memory",
    print: printBytes,
    perTask: ({ limits, reservations }) => Math.max(limits.memoryBytes, reservations.memoryBytes),
  },
];

export function avoidsManagers({ placement }: NormalizedTaskSpec): boolean {
  return placement.constraints.map(parseConstraint).some(({ equal, subject, value }) => {
    const isRole = subject.kind === "attribute" && subject.name === "node.role";
    return isRole && value.toLowerCase() === (equal ? "worker" : "manager");
  });
}

/** Checks the settings without which the limits would have no effect. */
export function checkLimitSettings(review: Review, task: NormalizedTaskSpec): void {
  const { excludeManagers, memoryBytes, nanoCpus, replicas, requireUserns } = review.user.spec.limits;
  const { container, limits } = task;
  if (
    (replicas ?? nanoCpus ?? memoryBytes) !== undefined &&
    (container.stopGraceMs ?? 0) > STOP_GRACE_MINUTES_MAX * 60_000
  )
    review.reject(`the user has limits, so its stop grace period may not exceed ${STOP_GRACE_MINUTES_MAX}m`);
  if (excludeManagers && !avoidsManagers(task))
    review.reject(`the user's tasks may not run on managers, so it needs the constraint ${NOT_ON_MANAGERS}`);
  if (requireUserns && container.usernsMode !== USERNS_PRIVATE)
    review.reject("the user's tasks must run in user namespaces, so it needs --userns private or userns_mode: private");
  if (nanoCpus !== undefined && limits.nanoCpus === 0)
    review.reject("the user's CPUs are limited, so it needs --limit-cpu or deploy.resources.limits.cpus");
  if (memoryBytes === undefined) return;
  if (limits.memoryBytes === 0)
    review.reject("the user's memory is limited, so it needs --limit-memory or deploy.resources.limits.memory");
  const { memorySwapBytes: swap = 0 } = limits;
  if (swap < 0 || swap > 2 * limits.memoryBytes)
    review.reject("the user's memory is limited, so its swap may not exceed its memory limit");
}

/** A request in which no service grows passes, unless stopping tasks have piled up. */
export function checkTotals(review: Review, changes: readonly SpecChange[]): void {
  const { user, view } = review;
  for (const measure of MEASURES) {
    const limit = user.spec.limits[measure.key];
    if (limit === undefined) continue;
    const use = (spec: NormalizedServiceSpec | undefined): number => useOf(view, spec, measure);
    const useUndone = ({ before, restored }: SpecChange): number => Math.max(use(before), use(restored));
    const growsBack = changes.some((change) => useUndone(change) > use(change.before));
    if (!growsBack && changes.every((change) => change.after === undefined || isReduction(change))) continue;
    const stopping = stoppingUse(review, measure);
    if (stopping > limit)
      review.reject(
        `${measure.noun}: the user's tasks that are still stopping total ${measure.print(stopping)}, and the limit is ${measure.print(limit)}: try again when they have stopped`,
      );
    const useAfter = ({ after, extraTasks = 0, fallback }: SpecChange): number =>
      after === undefined
        ? 0
        : Math.max(use(after), use(fallback), use(fallback && { ...after, task: fallback.task })) +
          extraTasks * measure.perTask(after.task);
    if (!growsBack && changes.every((change) => isReduction(change) || useAfter(change) <= use(change.before)))
      continue;
    const changed = new Set(changes.map(({ after, before }) => (after ?? before)?.name));
    const others = sum([...currentUse(review, measure)].map(([name, amount]) => (changed.has(name) ? 0 : amount)));
    // A deploy can fail before it shrinks a service, so promises to shrink do not excuse a total that is over the
    // limit.
    const total = others + Math.max(sum(changes.map(useAfter)), sum(changes.map(useUndone)));
    if (total > limit)
      review.reject(
        `${measure.noun}: the user's stacks would total ${measure.print(total)}, and the limit is ${measure.print(limit)}`,
      );
  }
}

export function taskTotals(review: Review): Partial<Record<Measure["key"], number>> {
  return Object.fromEntries(MEASURES.map((measure) => [measure.key, sum([...currentUse(review, measure).values()])]));
}

/**
 * What the user's stopping tasks use. It has its own check instead of being part of the total, so that a service at the
 * limit can be updated.
 */
function stoppingUse(review: Review, { perTask }: Measure): number {
  const { view } = review;
  const stopping = view.tasks
    .all()
    .filter(({ desiredState, status }) => !wantsToRun(desiredState) && status.state === TaskState.RUNNING)
    .filter((task) => !isOnDownNode(view, task) && review.owns({ labels: serviceLabelsOf(view, task) }));
  return sum(stopping.map(({ spec }) => perTask(spec)));
}

/** By service name, the most that it uses now or may use without another request. */
function currentUse(review: Review, measure: Measure): ReadonlyMap<string, number> {
  const { view } = review;
  const uses = new Map<string, number>();
  const raise = (name: string, amount: number): void => void uses.set(name, Math.max(amount, uses.get(name) ?? 0));
  for (const service of view.services.all()) {
    const { id, pendingDelete, spec } = service;
    if (pendingDelete || !review.owns(spec)) continue;
    const tasks = view.tasks.byService(id).filter(({ desiredState }) => wantsToRun(desiredState));
    // A paused update leaves tasks of an earlier version running.
    const outdated = tasks.some(({ specVersion }) => specVersion !== service.specVersion) && !isJob(spec);
    if (outdated) raise(spec.name, sum(tasks.map((task) => measure.perTask(task.spec))));
    const extra = peakExtraTasks(service) * measure.perTask(spec.task);
    for (const each of [spec, specStillNeeded(service)]) raise(spec.name, useOf(view, each, measure) + extra);
  }
  for (const { meta, objectId, service, specBefore, specInterrupted } of activeDeploymentSteps(view)) {
    const old = service && view.services.get(objectId);
    for (const spec of [
      service,
      specInterrupted,
      specBefore ?? (old && specAfterFailedDeploy(view, old, meta.createdAtMs)),
    ])
      if (spec !== undefined && review.owns(spec)) raise(spec.name, useOf(view, normalizeServiceSpec(spec), measure));
  }
  return uses;
}

function useOf(view: ReadTx, spec: NormalizedServiceSpec | undefined, { perTask }: Measure): number {
  return spec === undefined ? 0 : peakTasks(view, spec) * perTask(spec.task);
}
