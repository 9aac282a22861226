// Reads what a stack has now. It consists of the services with its label, however they were deployed.

import { type NormalizedService, normalizeService } from "../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { retry } from "../../follow.ts";
import type { OperationClient } from "../../operation.ts";

export async function deployedServices(client: OperationClient, stack: string): Promise<readonly NormalizedService[]> {
  const control = await client.control();
  const filters = [{ key: "label", values: [`${STACK_LABEL}=${stack}`] }];
  const { services } = await retry(
    client,
    () => collectPages(control.listServices({ filters }, { signal: client.signal })),
    { isFirstCall: true },
  );
  return services.flatMap(({ service }) => (service === undefined ? [] : [normalizeService(service)]));
}
