// Looks at the machine and all its containers when asked, and does nothing in between. The kernel makes these files in memory, so they are
// read on the main thread, a few containers a turn.

import type { Clock } from "../../proto/base/clock.ts";
import type { Engine } from "../engine/types.ts";
import { sampleContainer } from "./container.ts";
import { sampleMachine } from "./machine.ts";
import type { DetailedSample, PortSample, Sampler } from "./types.ts";

const CONTAINERS_A_TURN = 20;

export interface SamplerOptions {
  readonly engine: Pick<Engine, "list">;
  readonly stateDir: string;
  readonly ports: (signal: AbortSignal) => Promise<readonly PortSample[]>;
  readonly clock: Clock;
}

export function createSampler(options: SamplerOptions): Sampler<DetailedSample> {
  const { clock, stateDir } = options;
  return {
    async sample(signal) {
      const moment = { atMs: clock.now(), monotonicMs: clock.monotonicMs() };
      const [machine, ports, containers] = await Promise.all([
        sampleMachine(stateDir),
        options.ports(signal),
        sampleContainers(options, signal),
      ]);
      return { ...moment, machine, containers, ports };
    },
  };
}

async function sampleContainers({ clock, engine }: SamplerOptions, signal: AbortSignal): Promise<DetailedSample[]> {
  const samples: DetailedSample[] = [];
  for (const container of engine.list()) {
    const sample = sampleContainer(container);
    if (sample === undefined) continue;
    samples.push(sample);
    if (samples.length % CONTAINERS_A_TURN === 0) await clock.sleep(0, signal);
  }
  return samples;
}
