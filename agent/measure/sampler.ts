// Looks at the machine and all its containers when asked, and does nothing in between. The kernel makes these files in memory, so they are
// read on the main thread, a few containers a turn.

import { CgroupMeter, type Container, readBriefly } from "../../native/index.ts";
import type { Clock } from "../../proto/base/clock.ts";
import type { ContainerView, Engine, EngineContainer } from "../engine/types.ts";
import { sampleContainer } from "./container.ts";
import { sampleMachine } from "./machine.ts";
import type { DetailedSample, PortSample, Sampler } from "./types.ts";

const CONTAINERS_A_TURN = 20;
/** Of further containers the files are opened each time. */
const METERS_MAX = 400;
/** A view is costly, and what samples take from a task's does not change while it runs. */
const TASK_VIEWS = new WeakMap<Container, ContainerView>();

export interface SamplerOptions {
  readonly engine: Pick<Engine, "list">;
  readonly stateDir: string;
  readonly ports: (signal: AbortSignal) => Promise<readonly PortSample[]>;
  /** Makes frequent looks cheaper. Those of a container that ended are closed at the next look. */
  readonly keepsFilesOpen?: boolean;
  readonly clock: Clock;
}

export function createSampler(options: SamplerOptions): Sampler<DetailedSample> {
  const { clock, stateDir } = options;
  const meters = new Map<Container, CgroupMeter>();
  return {
    async sample(signal) {
      const moment = { atMs: clock.now(), monotonicMs: clock.monotonicMs() };
      const [machine, ports, containers] = await Promise.all([
        sampleMachine(stateDir),
        options.ports(signal),
        sampleContainers(options, meters, signal),
      ]);
      return { ...moment, machine, containers, ports };
    },
  };
}

async function sampleContainers(
  { clock, engine, keepsFilesOpen = false }: SamplerOptions,
  meters: Map<Container, CgroupMeter>,
  signal: AbortSignal,
): Promise<DetailedSample[]> {
  const containers = engine.list();
  const runs = new Set(containers.map((container) => container.running()));
  for (const [running, meter] of meters) {
    if (runs.has(running)) continue;
    meter.close();
    meters.delete(running);
  }
  const samples: DetailedSample[] = [];
  for (const container of containers) {
    const running = container.running();
    if (running === undefined) continue;
    if (keepsFilesOpen && meters.size < METERS_MAX && !meters.has(running)) meters.set(running, new CgroupMeter());
    const sample = sampleContainer(running, viewOf(container, running), meters.get(running)?.read ?? readBriefly);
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
