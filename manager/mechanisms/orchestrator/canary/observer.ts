// Adds up the routers' traffic samples for each version of a service with a traffic canary. Nothing is stored, so a new
// leader observes for the full duration again.

import { sum } from "../../../../proto/base/arrays.ts";
import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { TrafficCanary } from "../../../../proto/gen/objects.ts";
import type { TrafficSample } from "../../../../proto/gen/routes.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { isCanaryTask } from "../../../../proto/model/routes/canary.ts";
import { addLatencies } from "../../../../proto/model/routes/latency.ts";
import { isServing } from "../../../../proto/model/task/state.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { withInterval } from "./dispersion.ts";
import { NO_RATE, addRates } from "./evidence.ts";
import { type Observation, type Traffic } from "./judge.ts";

export const LOOK_INTERVAL_MS = 1_000;
/** A longer gap between two looks means that the clock was changed or the leader stalled. */
const GAP_MAX_MS = 5 * LOOK_INTERVAL_MS;
/** Samples of further tasks are dropped until the next look. */
const TASKS_MAX = 20_000;
const NONE: Traffic = { requests: 0, errors: 0, latencyCounts: [] };

interface Watch {
  readonly specVersion: number;
  /** By task ID, since the last look. */
  readonly recent: Map<string, Traffic>;
  lookedAtMs: UnixMs;
  observation: Observation;
}

interface Look {
  readonly service: NormalizedService;
  readonly canary: TrafficCanary;
  /** The duration does not begin while the first canary task is still starting. */
  readonly isStarting: boolean;
  readonly now: UnixMs;
}

export class CanaryObserver {
  /** By service ID. */
  readonly #watches = new Map<string, Watch>();

  record(samples: readonly TrafficSample[]): void {
    for (const sample of samples) {
      const recent = this.#watches.get(sample.serviceId)?.recent;
      if (recent === undefined || recent.size >= TASKS_MAX) continue;
      const responses = sum(sample.latencyCounts);
      const unanswered = sample.requests - responses;
      const rejected = sample.clientErrors === undefined ? NO_RATE : { bad: sample.clientErrors, total: responses };
      recent.set(sample.taskId, add(recent.get(sample.taskId) ?? NONE, { ...sample, unanswered, rejected }));
    }
  }

  /** Returns everything observed since the first look at this version. */
  look(tx: ReadTx, look: Look): Observation {
    const { service, isStarting, now } = look;
    const watch = this.#watchOf(service, now);
    const gapMs = Math.min(GAP_MAX_MS, Math.max(0, now - watch.lookedAtMs));
    const { baseline, canary, observedMs } = watch.observation;
    const recent = byVersion(tx, watch.recent, look);
    watch.observation = {
      canary: withLook(canary, recent.canary),
      baseline: withLook(baseline, recent.baseline),
      observedMs: observedMs + (isStarting ? 0 : gapMs),
    };
    watch.lookedAtMs = now;
    watch.recent.clear();
    return watch.observation;
  }

  forget(serviceId: string): void {
    this.#watches.delete(serviceId);
  }

  #watchOf({ id, specVersion }: NormalizedService, now: UnixMs): Watch {
    const known = this.#watches.get(id);
    if (known?.specVersion === specVersion) return known;
    const observation = { canary: NONE, baseline: NONE, observedMs: 0 };
    const watch = { specVersion, recent: new Map<string, Traffic>(), lookedAtMs: now, observation };
    this.#watches.set(id, watch);
    return watch;
  }
}

/**
 * Leaves out a task's cold start. The baseline counts only while some canary task does, so that an outage of something
 * that both depend on weighs the same in both.
 */
function byVersion(
  tx: ReadTx,
  recent: ReadonlyMap<string, Traffic>,
  { service, canary: { durationMs }, now }: Look,
): Pick<Observation, "baseline" | "canary"> {
  const warmUp = { errorsMs: Math.min(10_000, durationMs / 10), latencyMs: Math.min(60_000, durationMs / 5) };
  const warmPart = (traffic: Traffic, ageMs: number): Traffic => {
    if (ageMs < warmUp.errorsMs) return NONE;
    return ageMs < warmUp.latencyMs ? { ...traffic, latencyCounts: [], unanswered: 0 } : traffic;
  };
  let [canary, baseline, canaryAgeMs] = [NONE, NONE, 0];
  for (const task of tx.tasks.byService(service.id)) {
    const ageMs = Math.abs(now - task.runningAtMs);
    const traffic = warmPart(recent.get(task.id) ?? NONE, ageMs);
    if (task.specVersion === service.specVersion) {
      canary = add(canary, traffic);
      if (isServing(task)) canaryAgeMs = Math.max(canaryAgeMs, ageMs);
    } else if (traffic !== NONE && !isCanaryTask(service, task)) baseline = add(baseline, traffic);
  }
  return { canary, baseline: warmPart(baseline, canaryAgeMs) };
}

function withLook(before: Traffic, recent: Traffic): Traffic {
  const scatter = withInterval({ bad: recent.errors, total: recent.requests }, before.scatter);
  return { ...add(before, recent), scatter };
}

function add(a: Traffic, b: Traffic): Traffic {
  if (b === NONE) return a;
  const latencyCounts = addLatencies(a.latencyCounts, b.latencyCounts);
  const unanswered = (a.unanswered ?? 0) + (b.unanswered ?? 0);
  const rejected = addRates(a.rejected, b.rejected);
  return { requests: a.requests + b.requests, errors: a.errors + b.errors, latencyCounts, unanswered, rejected };
}
