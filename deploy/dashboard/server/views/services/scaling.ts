// Describes a service's autoscaling policy and the autoscaler's latest decision.

import { printBytes, printDuration } from "../../../../../proto/base/units.ts";
import type { NormalizedService } from "../../../../../proto/model/objects.ts";
import { downDelayMs, idleMs } from "../../../../../proto/model/service/autoscale.ts";
import type { ServiceScaling } from "../../../api/services.ts";

export function serviceScaling({ scaling, spec: { autoscale: policy } }: NormalizedService): ServiceScaling | null {
  if (policy === undefined) return null;
  const { max, memoryBytes, min, nanoCpus, requestsPerSecond } = policy;
  const targets = [
    ...(requestsPerSecond > 0 ? [`${requestsPerSecond} requests/s`] : []),
    ...(nanoCpus > 0 ? [`${nanoCpus / 1e9} ${nanoCpus === 1e9 ? "CPU" : "CPUs"}`] : []),
    ...(memoryBytes > 0 ? [`${printBytes(memoryBytes)} of memory`] : []),
  ];
  return {
    policy: [
      ["Replicas", `${min} to ${max}`],
      ["Target per task", targets.join(", ")],
      ["Scales down after", printDuration(downDelayMs(policy))],
      ["Stops when idle for", min === 0 ? printDuration(idleMs(policy)) : ""],
    ],
    decision: scaling && { atMs: scaling.atMs, from: scaling.from, to: scaling.to, reason: scaling.reason },
  };
}
