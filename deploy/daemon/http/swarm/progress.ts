// Adapts services and tasks to what the Docker CLI's progress bars expect, where tsswarm's managers differ from
// Swarm's.

import { isDeepStrictEqual } from "node:util";
import { invalid } from "../../../../proto/base/errors.ts";
import type { Filter } from "../../../../proto/gen/control.ts";
import { filterValues } from "../../../../proto/model/filters.ts";
import type { Task } from "../../../../proto/gen/objects.ts";
import { type NormalizedService, normalizeService } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import type { ApiRequest } from "../server/request.ts";
import type { Backend } from "../route.ts";

const PAUSES_MS = [5, 20, 75, 200, 700, 2_000, 7_000];

/** The Docker CLI reads a job's run once, right after changing it, but the leader starts the run one commit later. */
export async function settledService(request: ApiRequest, { clock, control }: Backend): Promise<NormalizedService> {
  const read = async (): Promise<NormalizedService> =>
    normalizeService(await control.getService({ ref: request.ref }, request));
  for (const ms of PAUSES_MS) {
    const service = await read();
    if (!isJob(service.spec) || service.jobStatus?.specVersion === service.specVersion) return service;
    await clock.sleep(ms, request.signal);
  }
  return read();
}

/**
 * tsswarm keeps a completed update's status after later scaling. The Docker CLI would conclude that the scaling has
 * finished.
 */
export function withoutPastUpdate(service: NormalizedService): NormalizedService {
  const { meta, previousSpec, spec, updateStatus } = service;
  const endMs = updateStatus?.completedAtMs ?? 0;
  const isPast = endMs > 0 && meta.updatedAtMs > endMs && isDeepStrictEqual(previousSpec?.task, spec.task);
  return isPast ? { ...service, updateStatus: undefined } : service;
}

/**
 * Implements the `_up-to-date` filter. The managers give the new spec version to tasks that an update need not replace.
 */
export async function upToDate(
  filters: readonly Filter[],
  request: ApiRequest,
  { control }: Backend,
): Promise<(task: Task) => readonly Task[]> {
  const [ref, second] = filterValues(filters, "service");
  if (ref === undefined || second !== undefined)
    throw invalid("invalid filter '_up-to-date': it requires exactly one service filter");
  const { spec, specVersion } = normalizeService(await control.getService({ ref }, request));
  // The Docker CLI numbers a job's bars from 0, and selects the tasks of the current run itself.
  if (isJob(spec)) return (task) => [{ ...task, slot: Math.max(0, task.slot - 1) }];
  return (task) => (task.specVersion >= specVersion ? [task] : []);
}
