// Adds the counts of its tasks to a stored service.

import type { ServiceWithCounts } from "../../../proto/gen/control.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { taskCounts } from "../../../proto/model/service/counts.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export function serviceWithCounts(view: ReadTx, service: NormalizedService): ServiceWithCounts {
  return { service, ...taskCounts(service, view.tasks.byService(service.id), view.nodes) };
}
