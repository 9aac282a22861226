// Recognizes scripts, such as a seed or a migration: services that are not jobs, and whose tasks exit with 0 and are
// not restarted. Only those tasks record that a script has run, so it runs again if they are replaced or lost.

import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { isFinished, slotsOf } from "../../mechanisms/orchestrator/slots.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** At most one for each slot. A service with a port or a route is a server, and has none. */
export function completedScriptTasks(view: ReadTx, service: NormalizedService): readonly NormalizedTask[] {
  const { id, spec } = service;
  if (isJob(spec) || spec.routes !== undefined || spec.endpoint.ports.length > 0) return [];
  return slotsOf(view, id)
    .map(({ current }) => current)
    .filter((task) => task.status.state === TaskState.COMPLETE && isFinished(task, service));
}
