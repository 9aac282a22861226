// What the progress bars of Docker's command rely on while it waits for a service, where our managers keep things in another way.

import { isDeepStrictEqual } from "node:util";
import { SwarmError } from "../../../proto/base/errors.ts";
import type { Filter } from "../../../proto/gen/control.ts";
import { valuesOf } from "../../../proto/model/filters.ts";
import type { Task } from "../../../proto/gen/objects.ts";
import { type WholeService, wholeService } from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service-mode.ts";
import type { ApiRequest } from "../http/request.ts";
import type { Backend } from "../route.ts";

const PAUSES_MS = [5, 20, 75, 200, 700, 2_000, 7_000];

/** The command reads a job's run once, right after its change; the leader begins the run one commit later. */
export async function settledService(request: ApiRequest, { clock, control }: Backend): Promise<WholeService> {
  const read = async (): Promise<WholeService> => wholeService(await control.getService({ ref: request.ref }, request));
  for (const ms of PAUSES_MS) {
    const service = await read();
    if (!isJob(service.spec) || service.jobStatus?.specVersion === service.specVersion) return service;
    await clock.sleep(ms, request.signal);
  }
  return read();
}

/** We keep the end of an update over later scaling, and the command would take it for the end of the scaling. */
export function withoutPastUpdate(service: WholeService): WholeService {
  const { meta, previousSpec, spec, updateStatus } = service;
  const endMs = updateStatus?.completedAtMs ?? 0;
  const isPast = endMs > 0 && meta.updatedAtMs > endMs && isDeepStrictEqual(previousSpec?.task, spec.task);
  return isPast ? { ...service, updateStatus: undefined } : service;
}

/** The filter `_up-to-date`. A task that an update need not replace is given the new version by the managers. */
export async function upToDate(
  filters: readonly Filter[],
  request: ApiRequest,
  { control }: Backend,
): Promise<(task: Task) => readonly Task[]> {
  const [ref, second] = valuesOf(filters, "service");
  if (ref === undefined || second !== undefined)
    throw new SwarmError("InvalidArgument", "invalid filter '_up-to-date': it goes with the filter for one service");
  const { spec, specVersion } = wholeService(await control.getService({ ref }, request));
  // The bars of a job are counted from 0, and the command picks the tasks of the run itself.
  if (isJob(spec)) return (task) => [{ ...task, slot: Math.max(0, task.slot - 1) }];
  return (task) => (task.specVersion >= specVersion ? [task] : []);
}
