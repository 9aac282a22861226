// Lets a service of 0.4.0 state the process limit of -1 that it always had. That release stored it as 0.

import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** Whether -1 is no change for the service, so that it needs no grant and replaces no task. */
export function inheritsNoPidsLimit(service: NormalizedService | undefined): boolean {
  if (service === undefined) return false;
  return service.spec.task.limits.inheritsPids === true || service.unlimitedVersion === service.specVersion;
}

/** Files and Docker's API send no `inheritsPids`, so it is kept for as long as the limit is. */
export function withInheritedPids(view: ReadTx, spec: NormalizedServiceSpec): NormalizedServiceSpec {
  const { limits } = spec.task;
  const inheritsPids =
    (limits.pids === -1 && (limits.inheritsPids === true || inheritsNoPidsLimit(liveServiceNamed(view, spec.name)))) ||
    undefined;
  if (inheritsPids === limits.inheritsPids) return spec;
  return { ...spec, task: { ...spec.task, limits: { ...limits, inheritsPids } } };
}
