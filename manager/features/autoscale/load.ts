// Turns samples into a service's current load. Loads are totals over the service, which do not depend on how many tasks
// share them, so tasks that are starting or fit on no node cannot make the service grow further.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { printBytes } from "../../../proto/base/units.ts";
import type { AutoscalePolicy } from "../../../proto/gen/route-specs.ts";
import { nodeNameOf } from "../../../proto/model/node.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { isServing } from "../../../proto/model/task/state.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { Traffic } from "./traffic.ts";
import type { TaskUsage } from "./usage.ts";

/** A task's CPU and memory count only after this long, because many programs are busiest while they start. */
const WARM_UP_MS = 15_000;
/** Chance explains a rate up to this many standard deviations above the true one. */
const DEVIATIONS = 3;
const NANO_CPUS = 1e9;

export type Metric = "requests" | "cpu" | "memory";

export interface Reading {
  readonly metric: Metric;
  /** The target per task. Like the amounts, it is in requests per second, CPUs or bytes. */
  readonly target: number;
  readonly total: number;
  /** The part of the total that neither chance nor a momentary spike explains. */
  readonly certain: number;
}

export interface Load {
  readonly readings: readonly Reading[];
  readonly servingTasks: number;
  /** What was not measured, in which case the readings are lower bounds. */
  readonly missing: string | undefined;
}

export interface Samples {
  readonly traffic: Traffic;
  readonly usage: TaskUsage;
  /** As `routerGap` returns it. */
  readonly routerGap: string | undefined;
  readonly now: UnixMs;
}

/** Says why traffic is not fully known, or returns undefined if it is. */
export function routerGap(
  view: ReadTx,
  routerIds: readonly string[],
  { now, traffic }: Pick<Samples, "now" | "traffic">,
): string | undefined {
  if (routerIds.length === 0) return "no router is up";
  const silent = routerIds.find((id) => traffic.isSilent(id, now));
  if (silent === undefined) return undefined;
  return `router ${nodeNameOf(view.nodes, silent)} is not reporting its traffic`;
}

export function usesTaskUsage({ memoryBytes, nanoCpus }: AutoscalePolicy): boolean {
  return nanoCpus > 0 || memoryBytes > 0;
}

export function loadOf(
  view: ReadTx,
  { id, policy }: { readonly id: string; readonly policy: AutoscalePolicy },
  samples: Samples,
): Load {
  const tasks = view.tasks.byService(id).filter(isServing);
  const { deviation, perSecond: total } = samples.traffic.rateOf(id, samples.now);
  const certain = Math.max(0, total - DEVIATIONS * deviation);
  const requests: Reading = { metric: "requests", target: policy.requestsPerSecond, total, certain };
  const resources = usesTaskUsage(policy) ? resourceLoad(tasks, policy, samples) : undefined;
  const usesTraffic = policy.requestsPerSecond > 0 || policy.min === 0;
  return {
    readings: [requests, ...(resources?.readings ?? [])].filter(({ target }) => target > 0),
    servingTasks: tasks.length,
    missing: (usesTraffic ? samples.routerGap : undefined) ?? resources?.missing,
  };
}

function resourceLoad(
  tasks: readonly NormalizedTask[],
  policy: AutoscalePolicy,
  { now, usage }: Samples,
): Pick<Load, "missing" | "readings"> {
  let missing = tasks.length === 0 ? "no task is running" : undefined;
  const measured = tasks.flatMap((task) => {
    const isWarm = now - task.runningAtMs >= WARM_UP_MS;
    const found = isWarm ? usage.of(task, now) : undefined;
    if (found === undefined)
      missing ??= `task ${taskName(task)} ${isWarm ? "has no current stats" : "has just started"}`;
    return found ?? [];
  });
  const sums = (key: "cpus" | "memoryBytes"): Pick<Reading, "certain" | "total"> => {
    const total = measured.reduce((sum, { latest }) => sum + latest[key], 0);
    const before = measured.reduce((sum, { previous }) => sum + (previous?.[key] ?? 0), 0);
    return { total, certain: Math.min(total, before) };
  };
  const readings: readonly Reading[] = [
    { metric: "cpu", target: policy.nanoCpus / NANO_CPUS, ...sums("cpus") },
    { metric: "memory", target: policy.memoryBytes, ...sums("memoryBytes") },
  ];
  return { readings, missing };
}

/** "480 requests/s at a target of 100 per task" */
export function loadText({ metric, target, total }: Pick<Reading, "metric" | "target" | "total">): string {
  if (metric === "memory")
    return `${printBytes(Math.round(total))} of memory at a target of ${printBytes(target)} per task`;
  const amount = total >= 100 ? Math.round(total) : Number(total.toFixed(2));
  return `${amount} ${metric === "cpu" ? "CPUs" : "requests/s"} at a target of ${target} per task`;
}
