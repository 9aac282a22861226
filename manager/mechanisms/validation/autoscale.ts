// Validates an autoscaling policy, and whether its service can be scaled that way.

import { equalValues } from "../../../proto/base/equal.ts";
import { AUTOSCALE_REPLICAS } from "../../../proto/fields/autoscale.ts";
import { AutoscalePolicy } from "../../../proto/gen/route-specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { taskRoutesOf } from "../../../proto/model/routes/routes.ts";
import { leastRunning } from "../../../proto/model/service/autoscale.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { unshareableVolumeError } from "../../../proto/model/volume/sharing.ts";
import { checkNumber, fieldError } from "./fields.ts";

const REQUESTS = { min: 0.01, max: 1_000_000 } as const;
const AMOUNT = { min: 0, max: Number.MAX_SAFE_INTEGER } as const;
const DELAY_MS = { min: 1_000, max: 86_400_000 } as const;

/** Checks the policy of a request, which may be the empty one. Throws InvalidArgument. */
export function checkAutoscalePolicy(policy: AutoscalePolicy | undefined): void {
  if (policy === undefined || equalValues(policy, AutoscalePolicy.create())) return;
  const { downDelayMs, idleMs, max, memoryBytes, min, nanoCpus, requestsPerSecond: requests } = policy;
  checkNumber({ path: "autoscale.max", value: max }, { ...AUTOSCALE_REPLICAS, min: 1 });
  if (min > max) throw fieldError("autoscale.min", `min (${min}) must not be greater than max (${max})`);
  if (requests !== 0 && !(requests >= REQUESTS.min && requests <= REQUESTS.max))
    throw fieldError("autoscale.requests_per_second", `requests must be from ${REQUESTS.min} to ${REQUESTS.max}`);
  checkNumber({ path: "autoscale.nano_cpus", value: nanoCpus }, AMOUNT);
  checkNumber({ path: "autoscale.memory_bytes", value: memoryBytes }, AMOUNT);
  for (const [key, ms] of Object.entries({ down_delay_ms: downDelayMs, idle_ms: idleMs }))
    if (ms !== undefined && (ms < DELAY_MS.min || ms > DELAY_MS.max))
      throw fieldError(`autoscale.${key}`, "it must be from 1s to 24h");
  if (idleMs !== undefined && min > 0)
    throw fieldError(
      "autoscale.idle_ms",
      "idle applies only to a service that scales to zero: set min=0, or omit idle",
    );
  if (max > leastRunning(policy) && requests + nanoCpus + memoryBytes === 0)
    throw fieldError("autoscale", "autoscaling needs a target per task: set requests, cpu or memory");
}

/** Checks a spec as it will be stored, with the settings that an update keeps. Throws InvalidArgument. */
export function checkScalable(spec: NormalizedServiceSpec): void {
  const { autoscale: policy } = spec;
  if (policy === undefined) return;
  if (replicasOf(spec) === undefined)
    throw fieldError("autoscale", "autoscaling can only be used with replicated mode");
  if (taskRoutesOf(spec).length === 0) {
    if (policy.requestsPerSecond > 0)
      throw fieldError("autoscale", "only routers count requests: add a route, or scale on cpu or memory");
    if (policy.min === 0)
      throw fieldError("autoscale", "only a request to a route starts a stopped service: add a route, or set min=1");
  }
  const volumeError = policy.max > 1 ? unshareableVolumeError(spec, "autoscaling with max above 1") : undefined;
  if (volumeError !== undefined) throw fieldError("autoscale", volumeError);
}
