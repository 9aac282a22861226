// Adds the counts of its tasks to a stored service.

import type { ServiceWithCounts } from "../../../proto/gen/control.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { taskCounts } from "../../../proto/model/service/counts.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isProtected } from "../../mechanisms/calls/protected-stacks.ts";

export function serviceWithCounts(view: ReadTx, service: NormalizedService): ServiceWithCounts {
  const counts = taskCounts(service, view.tasks.byService(service.id), view.nodes);
  return {
    service,
    ...counts,
    ...(isProtected(view, service.spec.labels[STACK_LABEL] ?? "") && { isProtected: true }),
  };
}
