// The step results of one build: looks them up in the local and imported caches, and records new ones.

import { isSwarmError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { Layer, Layers } from "../../image/store/build-store.ts";
import type { StepOutcome } from "../cache/keys.ts";
import type { CacheCandidate } from "../cache/remote.ts";
import { redactUrlCredentials } from "../context/source-url.ts";
import type { Job } from "../job.ts";
import type { StepReporter } from "../progress.ts";

export interface StepResult {
  readonly outcome: StepOutcome;
  readonly layer: Layer | undefined;
  readonly isCached: boolean;
}

export class Results {
  /** Indexed by key. Includes steps that were only looked up. */
  readonly outcomes: Map<string, StepOutcome> = new Map();
  readonly layers: Layer[] = [];
  readonly #job: Job;
  readonly #imported: ReadonlyMap<string, CacheCandidate>;

  constructor(job: Job, imported: ReadonlyMap<string, CacheCandidate>) {
    this.#job = job;
    this.#imported = imported;
  }

  get hasImports(): boolean {
    return this.#imported.size > 0;
  }

  /** Returns a cached outcome, even if its layer is unavailable. */
  peek(key: string): StepOutcome | undefined {
    const outcome = this.#offers(key)[0]?.outcome;
    if (outcome !== undefined) this.outcomes.set(outcome.id, outcome);
    return outcome;
  }

  async find(key: string, below: Layers, shown: StepReporter): Promise<StepResult | undefined> {
    const { pins, request, signal } = this.#job;
    for (const { blob, origins, outcome } of this.#offers(key)) {
      const { diffId } = outcome;
      if (diffId === "") return { outcome, layer: undefined, isCached: true };
      if (blob === undefined || (origins.length === 0 && !pins.has(blob))) continue;
      try {
        for (const origin of origins)
          await request.restriction?.images.verifyLayers(origin, [{ blob, diffId }], signal);
        return { outcome, layer: await pins.stack(below, { blob, diffId, origins }, signal), isCached: true };
      } catch (error) {
        if (signal.aborted || !isSwarmError(error)) throw error;
        shown.warn(asWarning("build-cache", `ignoring cached layer: ${error.message}`));
      }
    }
    return undefined;
  }

  keep(result: StepResult, text: string): StepResult {
    const description = redactUrlCredentials(text);
    const { layer, outcome } = result;
    const { createdAtMs, id, quickKey } = outcome;
    this.outcomes.set(id, outcome);
    if (layer !== undefined) this.layers.push(layer);
    // A key omits secrets and the network, so an unreviewed build could choose the result of a reviewed step.
    if (this.#job.preview === undefined)
      this.#job.used.note({ id, quickKey, createdAtMs, layer, description, type: "regular", sizeBytes: 0 });
    return result;
  }

  #offers(key: string): readonly CacheCandidate[] {
    const imported = this.#imported.get(key);
    const others = imported === undefined ? [] : [imported];
    const record = this.#job.records.get(key);
    if (record === undefined) return others;
    const { createdAtMs, id, layer, quickKey } = record;
    return [
      { outcome: { id, quickKey, diffId: layer?.diffId ?? "", createdAtMs }, blob: layer?.blob, origins: [] },
      ...others,
    ];
  }
}
