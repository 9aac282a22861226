// The calls of the cluster API that run checks on demand.

import { yieldBetweenPages } from "../../../proto/rpc/pages.ts";
import type { ControlDeps } from "../../control/create-control.ts";
import { type CompareDeps, checkImages } from "../image-checks/compare.ts";
import { type ListAlertsDeps, listAlerts } from "./list.ts";

export function checkHandlers(deps: ListAlertsDeps & CompareDeps): NonNullable<ControlDeps["checks"]> {
  return {
    listAlerts: (_request, { signal }) => yieldBetweenPages(listAlerts(deps), { clock: deps.clock, signal }),
    checkImages: (request, context) => checkImages(deps, request, context),
  };
}
