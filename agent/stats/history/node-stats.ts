// Serves a node's stats to managers: either current usage, or recorded minutes aggregated into the requested steps.

import type { Figures, FiguresOpen } from "../../../proto/gen/figures.ts";
import type { StreamFrame } from "../../../proto/gen/streams.ts";
import {
  MINUTE_MS,
  SERVICES_MAX,
  busiestServices,
  averageBySteps,
  stepStart,
  requestedServices,
} from "../../../proto/model/monitoring/stats.ts";
import type { NodeSample } from "../types.ts";
import { RETENTION_MS } from "./minute-file.ts";
import { statsBetween } from "./rates.ts";
import { Recorder, type RecorderOptions } from "./recorder.ts";

/** The length of the window that counts as current usage. */
const NOW_MS = { min: 1_000, max: 5_000 } as const;
/** Recent stats wait only if the minute has just begun. */
const RECENT_MS_MIN = 100;

export class NodeStats {
  readonly #options: RecorderOptions;
  readonly #recorder: Recorder;
  /** Reused, so that a polling client costs only one sample per request. */
  #last: NodeSample | undefined;

  constructor(options: RecorderOptions) {
    this.#options = options;
    this.#recorder = new Recorder(options);
  }

  run(signal: AbortSignal): Promise<void> {
    return this.#recorder.run(signal);
  }

  async *serve(wanted: FiguresOpen, signal: AbortSignal): AsyncGenerator<StreamFrame, void, undefined> {
    const { range } = wanted;
    if (range === undefined) {
      yield { frame: { $case: "figures", value: await this.#now(wanted, signal) } };
    } else {
      const endMs = stepStart(this.#options.clock.now()) + MINUTE_MS;
      const kept = { sinceMs: endMs - RETENTION_MS, untilMs: endMs };
      for await (const { atMs } of this.#recorder.minutes(kept, signal)) {
        yield { frame: { $case: "figuresOldestMs", value: atMs } };
        break;
      }
      const within = { sinceMs: Math.max(range.sinceMs, kept.sinceMs), untilMs: Math.min(range.untilMs, endMs) };
      for await (const value of averageBySteps(this.#recorder.minutes(within, signal), { ...wanted, range }))
        yield { frame: { $case: "figures", value } };
    }
    yield { frame: { $case: "exit", value: { code: 0 } } };
  }

  async #now(wanted: FiguresOpen, signal: AbortSignal): Promise<Figures> {
    const { endedRuns, sampler } = this.#options;
    const recorded = wanted.recent === true ? this.#recorder.lastSample : undefined;
    const before = await this.#baseline(recorded, signal);
    const after = await sampler.sample(signal);
    if (recorded === undefined) this.#last = after;
    const span = { before, after, trafficSince: wanted.recent === true ? after.router?.earlier : undefined };
    const stats = statsBetween(span, endedRuns.within(span), wanted.services);
    return { ...stats, services: busiestServices(requestedServices(stats.services, wanted), SERVICES_MAX) };
  }

  /** Returns a sample once it is old enough to give rates. */
  async #baseline(recorded: NodeSample | undefined, signal: AbortSignal): Promise<NodeSample> {
    const { clock, sampler } = this.#options;
    const ageMs = (sample: NodeSample): number => clock.monotonicMs() - sample.monotonicMs;
    const last = this.#last !== undefined && ageMs(this.#last) < NOW_MS.max ? this.#last : undefined;
    const before = recorded ?? last ?? (this.#last = await sampler.sample(signal));
    await clock.sleep(Math.max(0, (recorded === undefined ? NOW_MS.min : RECENT_MS_MIN) - ageMs(before)), signal);
    return before;
  }
}
