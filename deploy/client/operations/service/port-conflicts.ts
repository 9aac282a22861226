// Warns when a service's port is not published on a node because a host process already listens on it.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import type { ProgramPort } from "../../../../proto/gen/control.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { type Context, warn } from "../../../cli/context.ts";

export function warnOfPortConflicts(context: Context, ports: readonly ProgramPort[]): void {
  for (const conflict of ports) warn(context, `WARNING: ${portConflictText(conflict)}`);
}

export function portConflictText({ nodes, port, serviceName }: ProgramPort): string {
  return `port ${port} is already in use on ${nodes.join(", ")}, so service ${serviceName} is not published there`;
}

/** Prints the warnings for these services. The command has already succeeded, so a failed query is ignored. */
export async function checkPortConflicts(context: Context, serviceIds: ReadonlySet<string>): Promise<void> {
  const control = await context.control();
  const nodes = collectPages(control.listNodes({ filters: [] }, { signal: context.signal }));
  const { programPorts } = await nodes.catch((error: unknown) => {
    if (isSwarmError(error)) return { programPorts: [] };
    throw error;
  });
  warnOfPortConflicts(
    context,
    programPorts.filter(({ serviceId }) => serviceIds.has(serviceId)),
  );
}
