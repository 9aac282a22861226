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
    const { clock, endedRuns, sampler } = this.#options;
    const ageMs = (sample: NodeSample): number => clock.monotonicMs() - sample.monotonicMs;
    if (this.#last === undefined || ageMs(this.#last) >= NOW_MS.max) this.#last = await sampler.sample(signal);
    const before = this.#last;
    await clock.sleep(Math.max(0, NOW_MS.min - ageMs(before)), signal);
    this.#last = await sampler.sample(signal);
    const span = { before, after: this.#last };
    const stats = statsBetween(span, endedRuns.within(span), wanted.services);
    return { ...stats, services: busiestServices(requestedServices(stats.services, wanted), SERVICES_MAX) };
  }
}
