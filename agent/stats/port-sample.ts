// Samples the counters of all published ports, and attributes each to its service.

import type { Engine } from "../engine/types.ts";
import type { PortCounters } from "../network/counters/port-counters.ts";
import { taskOf } from "./container-sample.ts";
import type { PortSample } from "./types.ts";

export async function samplePorts(
  { counters, engine }: { readonly counters: PortCounters; readonly engine: Pick<Engine, "list"> },
  signal: AbortSignal,
): Promise<readonly PortSample[]> {
  const all = await counters.read(signal);
  const containers = new Map(engine.list().map((container) => [container.id, container]));
  return all.map(({ owner, ...counts }) => {
    if (owner !== undefined && "serviceId" in owner) return { ...counts, ...owner };
    const container = owner && containers.get(owner.containerId);
    const { serviceId = "", serviceName = "" } = (container && taskOf(container.view())) ?? {};
    return { ...counts, serviceId, serviceName };
  });
}
