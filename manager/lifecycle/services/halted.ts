// Stores a job without running it.

import { JobStatus } from "../../../proto/gen/objects.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { isJob, scheduleOf } from "../../../proto/model/service/mode.ts";

/** The job next runs when it is updated or due. Any other service is unchanged. */
export function halted(service: NormalizedService): NormalizedService {
  const { jobStatus = JobStatus.create({ iteration: 1 }), spec, specVersion } = service;
  if (!isJob(spec)) return service;
  const { forceUpdate } = spec.task;
  return { ...service, jobStatus: { ...jobStatus, specVersion, forceUpdate, halted: scheduleOf(spec) === undefined } };
}
