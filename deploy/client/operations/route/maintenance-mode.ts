// Turns a route's maintenance mode on or off, and waits until the routers have applied that.

import type { SetRouteMaintenanceRequest } from "../../../../proto/gen/routes.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { untilApplied } from "./wait.ts";

export async function setRouteMaintenance(
  client: OperationClient,
  request: SetRouteMaintenanceRequest,
  onProgress: OnProgress,
): Promise<void> {
  const { serviceId } = await (await client.control()).setRouteMaintenance(request, { signal: client.signal });
  await untilApplied(client, { serviceIds: [serviceId] }, onProgress);
}
