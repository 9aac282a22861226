// Validates and limits a router's report.

import { SwarmError } from "../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import type { RouterReport } from "../../../proto/gen/routes.ts";
import { isId } from "../../../proto/model/ids.ts";
import { ROUTE_ERRORS_MAX } from "../../../proto/model/routes/defaults.ts";
import { LATENCY_BOUNDS_MS } from "../../../proto/model/routes/latency.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

/** Limit on each list. It is more than the number of tasks in a cluster. */
const ITEMS_MAX = 50_000;
const ERROR_LENGTH_MAX = 1_000;

/** Omits what concerns unknown services and tasks, which may just have been removed. Throws InvalidArgument. */
export function checkReport(
  report: RouterReport | undefined,
  { services, tasks }: Pick<ReadTx, "services" | "tasks">,
): RouterReport {
  if (report === undefined) throw invalid("it is missing");
  const { appliedSequence, drainingTaskIds, routeErrors, traffic, waitingServiceIds } = report;
  if (appliedSequence < 0) throw invalid("its sequence is negative");
  if ([drainingTaskIds, traffic, waitingServiceIds].some(({ length }) => length > ITEMS_MAX))
    throw invalid(`a list has more than ${ITEMS_MAX} items`);
  if (routeErrors.length > ROUTE_ERRORS_MAX) throw invalid(`it has more than ${ROUTE_ERRORS_MAX} route errors`);
  if (traffic.some(({ latencyCounts }) => latencyCounts.length > LATENCY_BOUNDS_MS.length + 1))
    throw invalid("a sample has too many latency buckets");
  const isService = (id: string): boolean => services.get(id) !== undefined;
  return {
    ...report,
    error: checkedError(report.error),
    routeErrors: routeErrors.map(({ message, routeId }) => ({ routeId, message: checkedError(message) })),
    drainingTaskIds: drainingTaskIds.filter((id) => tasks.get(id) !== undefined),
    waitingServiceIds: [...new Set(waitingServiceIds.filter(isService))],
    traffic: traffic.filter(({ serviceId, taskId }) => {
      const task = tasks.get(taskId);
      return (
        isService(serviceId) && (task === undefined ? taskId === "" || isId(taskId) : task.serviceId === serviceId)
      );
    }),
  };
}

function checkedError(text: string): string {
  return sanitizeLine(text.slice(0, ERROR_LENGTH_MAX));
}

function invalid(reason: string): SwarmError {
  return new SwarmError("InvalidArgument", `invalid router report: ${reason}`);
}
