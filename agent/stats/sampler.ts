// Samples the host and all its containers on demand. The kernel generates these files in memory, so they are read on
// the main thread, a few containers per event loop turn.

import { readFileSync } from "node:fs";
import { statfs } from "node:fs/promises";
import { freemem, totalmem } from "node:os";
import type { Container } from "../../native/index.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { openFilesHard } from "../container/spec/default-ulimits.ts";
import type { ContainerView, Engine, EngineContainer } from "../engine/types.ts";
import { sampleContainer } from "./container-sample.ts";
import { TICK_MS } from "./container/proc.ts";
import { Meters } from "./meters.ts";
import type { TrafficMeter } from "./traffic-meter.ts";
import type { DetailedSample, HostSample, PortSample, Sampler } from "./types.ts";

const CONTAINERS_A_TURN = 20;
/** Cached, because building a view is expensive and the fields that samples use do not change while a task runs. */
const TASK_VIEWS = new WeakMap<Container, ContainerView>();

export interface SamplerOptions {
  readonly engine: Pick<Engine, "list">;
  readonly stateDir: string;
  readonly ports: (signal: AbortSignal) => Promise<readonly PortSample[]>;
  readonly traffic: Pick<TrafficMeter, "sample">;
  /** Makes frequent sampling cheaper. */
  readonly keepsFilesOpen?: boolean;
  readonly clock: Clock;
}

export function createSampler(options: SamplerOptions): Sampler<DetailedSample> {
  const { clock, keepsFilesOpen = false, stateDir } = options;
  // Node.js raises its soft limit to the hard limit.
  const meters = new Meters(keepsFilesOpen ? openFilesHard(readFileSync("/proc/self/limits", "utf8")) : 0);
  return {
    async sample(signal) {
      const time = { atMs: clock.now(), monotonicMs: clock.monotonicMs() };
      const router = options.traffic.sample();
      const [host, ports, containers] = await Promise.all([
        sampleHost(stateDir),
        options.ports(signal),
        sampleContainers(options, meters, signal),
      ]);
      return { ...time, host, containers, ports, router };
    },
  };
}

async function sampleContainers(
  { clock, engine }: SamplerOptions,
  meters: Meters,
  signal: AbortSignal,
): Promise<DetailedSample[]> {
  const samples: DetailedSample[] = [];
  for (const container of engine.list()) {
    const running = container.running();
    if (running === undefined) continue;
    const sample = sampleContainer(running, viewOf(container, running), meters.of(running));
    if (sample === undefined) continue;
    samples.push(sample);
    if (samples.length % CONTAINERS_A_TURN === 0) await clock.sleep(0, signal);
  }
  return samples;
}

function viewOf(container: EngineContainer, running: Container): ContainerView {
  const view = TASK_VIEWS.get(running) ?? container.view();
  if (view.owner === "task") TASK_VIEWS.set(running, view);
  return view;
}

/** Samples the host's CPU, memory and disk capacity and usage. */
async function sampleHost(stateDir: string): Promise<HostSample> {
  const { bavail, bfree, blocks, bsize } = await statfs(stateDir);
  const stat = readFileSync("/proc/stat", "utf8");
  const [, user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0] = stat.split(/\s+/, 8).map(Number);
  const memoryBytes = totalmem();
  const diskUsedBytes = (blocks - bfree) * bsize;
  return {
    cpus: stat.match(/^cpu\d/gm)?.length ?? 1,
    cpuUs: (user + nice + system + irq + softirq) * TICK_MS * 1000,
    memoryBytes,
    memoryUsedBytes: memoryBytes - freemem(),
    // Excludes the blocks reserved for root, so that the used percentage matches df.
    diskBytes: diskUsedBytes + bavail * bsize,
    diskUsedBytes,
  };
}
