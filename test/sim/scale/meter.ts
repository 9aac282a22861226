// Measures a phase of the scale simulation: its thread's CPU time, and how long each transaction blocks the event loop.

import { GCProfiler } from "node:v8";
import { queueClock } from "./queue-clock.ts";

export interface Measurement {
  /** CPU time per object, including garbage collection. */
  readonly costUs: number;
  /** Turns of the event loop, without garbage collection and without waiting for a CPU. */
  readonly turnsMs: readonly number[];
}

export function summarizeTurns(turnsMs: readonly number[]): { readonly medianMs: number; readonly maxMs: number } {
  const sorted = turnsMs.toSorted((a, b) => a - b);
  return { medianMs: sorted[sorted.length >> 1] ?? 0, maxMs: sorted.at(-1) ?? 0 };
}

export function formatMeasurement({ costUs, turnsMs }: Measurement): string {
  const { maxMs, medianMs } = summarizeTurns(turnsMs);
  const turns = `, median turn ${medianMs.toFixed(1)} ms, longest ${maxMs.toFixed(1)} ms`;
  return `${costUs.toFixed(0).padStart(5)} us each${turnsMs.length === 0 ? "" : turns}`;
}

export class Meter {
  readonly #queuedMs = queueClock();
  #turnsMs: number[] = [];

  /** `count` is the number of objects that `work` handles. */
  async phase(count: number, work: () => unknown): Promise<Measurement> {
    this.#turnsMs = [];
    const before = process.threadCpuUsage();
    await work();
    const { user, system } = process.threadCpuUsage(before);
    return { costUs: (user + system) / count, turnsMs: this.#turnsMs };
  }

  turn<T>(work: () => T): T {
    const profiler = new GCProfiler();
    profiler.start();
    const queuedMs = this.#queuedMs();
    const startMs = performance.now();
    const result = work();
    const busyMs = performance.now() - startMs - (this.#queuedMs() - queuedMs);
    const collectionUs = profiler.stop().statistics.reduce((sum, { cost }) => sum + cost, 0);
    this.#turnsMs.push(Math.max(0, busyMs - collectionUs / 1_000));
    return result;
  }
}
