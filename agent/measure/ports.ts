// The counters of all published ports, each with the service that it belongs to.

import type { Engine } from "../engine/types.ts";
import type { PortCounters } from "../network/counters/port-counters.ts";
import { taskOf } from "./container.ts";
import type { PortSample } from "./types.ts";

/** A port that several kinds have, on different addresses, is counted whole by each: it goes to the last. */
export async function samplePorts(
  { counters, engine }: { readonly counters: readonly PortCounters[]; readonly engine: Pick<Engine, "list"> },
  signal: AbortSignal,
): Promise<readonly PortSample[]> {
  const all = (await Promise.all(counters.map((kind) => kind.read(signal)))).flat();
  const containers = new Map(engine.list().map((container) => [container.id, container]));
  return [...new Map(all.map((each) => [`${each.port}/${each.protocol}`, each])).values()].map(
    ({ owner, ...counts }) => {
      if ("serviceId" in owner) return { ...counts, ...owner };
      const container = containers.get(owner.containerId);
      const { serviceId = "", serviceName = "" } = (container && taskOf(container.view())) ?? {};
      return { ...counts, serviceId, serviceName };
    },
  );
}
