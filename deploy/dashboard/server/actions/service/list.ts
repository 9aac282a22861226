// Lists the services that an action on another object may affect.

import { type NormalizedService, normalizeService } from "../../../../../proto/model/objects.ts";
import { isOneOff } from "../../../../../proto/model/service/one-off.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import type { OperationClient } from "../../../../client/operation.ts";

export async function allServices(client: OperationClient): Promise<readonly NormalizedService[]> {
  const control = await client.control();
  const { services } = await collectPages(control.listServices({ filters: [] }, { signal: client.signal }));
  return services
    .flatMap(({ service }) => (service === undefined ? [] : normalizeService(service)))
    .filter(({ spec }) => !isOneOff(spec));
}
