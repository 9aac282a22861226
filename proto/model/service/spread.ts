// Finds the setting with which a service requests several nodes, so that its replicas cannot share one copy of a volume.

import { VolumePolicy } from "../../gen/specs.ts";
import { isFixedPort } from "../network/port.ts";
import type { NormalizedServiceSpec } from "../objects.ts";
import { peakReplicas } from "./autoscale.ts";
import { isGlobal } from "./mode.ts";

export function whySpreads(spec: NormalizedServiceSpec): string | undefined {
  if (isGlobal(spec)) return "the global mode";
  const replicas = peakReplicas(spec) ?? 1;
  if (replicas <= 1) return undefined;
  if (replicas > (spec.task.placement.maxReplicasPerNode || Infinity)) return "max_replicas_per_node";
  if (spec.onVolumeUnavailable === VolumePolicy.EMPTY) return "on_volume_unavailable: empty";
  return spec.endpoint.ports.some(isFixedPort) ? "a host port that only one replica per node can open" : undefined;
}
