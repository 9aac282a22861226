// A node's real stats recorder, with a fake host and an in-memory disk.

import type { TestContext } from "node:test";
import { NodeStats } from "../../../agent/stats/history/node-stats.ts";
import type { ContainerSample, NodeSample } from "../../../agent/stats/types.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import type { Figures } from "../../../proto/gen/figures.ts";
import type { RecordSink } from "../../../proto/model/redis/sink.ts";

export const START_MS: number = Date.UTC(2026, 0, 2, 3);

export function containerSample(name: string, cpuSeconds: number): ContainerSample {
  return {
    id: name,
    name,
    image: "",
    startedAtMs: 0,
    processes: 1,
    devices: [],
    readBytes: 0,
    writtenBytes: 0,
    cpuUs: cpuSeconds * 1_000_000,
    workingSetBytes: 1_024,
    memoryLimitBytes: 0,
    task: { id: name, name: `${name}.1`, serviceId: name, serviceName: name },
  };
}

export function nodeSample(atMs: number, containers: readonly ContainerSample[]): NodeSample {
  const cpuUs = containers.reduce((sum, each) => sum + each.cpuUs, 0);
  const machine = { cpus: 4, cpuUs, memoryBytes: 8_192, memoryUsedBytes: 2_048, diskBytes: 100, diskUsedBytes: 10 };
  return { atMs, monotonicMs: atMs, host: machine, containers, ports: [] };
}

/** Runs a task of "web" that keeps one of four CPUs busy. */
export class MeasuredNode {
  readonly stats: NodeStats;
  readonly written: Figures[] = [];
  readonly warnings: string[] = [];
  isDiskFull = false;
  readonly #life = new AbortController();

  constructor(
    t: TestContext,
    { redis, clock, id }: { readonly id: string; readonly clock: Clock; readonly redis: RecordSink },
  ) {
    const { written } = this;
    const sample = (): Promise<NodeSample> => {
      const web = containerSample("web", (clock.monotonicMs() - START_MS) / 1_000);
      return Promise.resolve({ ...nodeSample(clock.monotonicMs(), [web]), atMs: clock.now() });
    };
    this.stats = new NodeStats({
      redis,
      clock,
      node: { id, name: `host-${id}` },
      sampler: { sample },
      hasAdopted: () => true,
      endedRuns: { within: () => [] },
      logger: { ...silentLogger, warn: (text) => this.warnings.push(text) },
      file: {
        write: (minute) => {
          if (this.isDiskFull) return Promise.reject(new Error("ENOSPC"));
          written.push(minute);
          return Promise.resolve();
        },
        async *read({ sinceMs, untilMs }) {
          yield* await Promise.resolve(written.filter(({ atMs }) => atMs >= sinceMs && atMs < untilMs));
        },
      },
    });
    // `run` stops by throwing the signal's abort reason.
    void this.stats.run(this.#life.signal).catch(() => undefined);
    t.after(() => this.stop());
  }

  stop(): void {
    this.#life.abort();
  }
}
