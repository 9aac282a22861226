// Warns when a service's port is not published on a node because a host process already listens on it.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { ProgramPort } from "../../../../proto/gen/control.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { OperationClient } from "../../operation.ts";

export function portConflictWarning(conflict: ProgramPort): WarningText {
  return asWarning("port-conflict", `WARNING: ${portConflictText(conflict)}`);
}

export function portConflictText({ nodes, port, serviceName }: ProgramPort): string {
  return `port ${port} is already in use on ${nodes.join(", ")}, so service ${serviceName} is not published there`;
}

/** The operation has already succeeded, so a failed query is ignored. */
export async function portConflictWarnings(
  client: OperationClient,
  serviceIds: ReadonlySet<string>,
): Promise<readonly WarningText[]> {
  const control = await client.control();
  const nodes = collectPages(control.listNodes({ filters: [] }, { signal: client.signal }));
  const { programPorts } = await nodes.catch((error: unknown) => {
    if (isSwarmError(error)) return { programPorts: [] };
    throw error;
  });
  return programPorts.filter(({ serviceId }) => serviceIds.has(serviceId)).map(portConflictWarning);
}
