// Reports when a service's port is not published on a node because a host process already listens on it.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { ProgramPort } from "../../../../proto/gen/control.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { poll } from "../../follow.ts";
import type { OperationClient } from "../../operation.ts";

const POLL_MS = 1_000;
const RELEASE_MS_MAX = 15_000;

export function portConflictWarning(conflict: ProgramPort): WarningText {
  return asWarning("port-conflict", `WARNING: ${portConflictText(conflict)}`);
}

export function portConflictText({ nodes, port, serviceName, unlistedNodes }: ProgramPort): string {
  const more = unlistedNodes === undefined ? "" : ` and ${unlistedNodes} more`;
  return `port ${port} is already in use on ${nodes.join(", ")}${more}, so service ${serviceName} is not published there`;
}

export async function portConflictWarnings(
  client: OperationClient,
  serviceIds: ReadonlySet<string>,
): Promise<readonly WarningText[]> {
  if (serviceIds.size === 0) return [];
  return (await conflictsOf(client, serviceIds)).conflicts.map(portConflictWarning);
}

/** `failure` is set if a port stays in use on every node, so that no client can reach its service. */
export async function untilPublished(
  client: OperationClient,
  serviceIds: ReadonlySet<string>,
): Promise<{ readonly failure?: string; readonly warnings: readonly WarningText[] }> {
  if (serviceIds.size === 0) return { warnings: [] };
  const read = (): ReturnType<typeof conflictsOf> => conflictsOf(client, serviceIds);
  // A program that was just stopped is still reported until the nodes try again.
  return poll(client, { read, everyMs: POLL_MS }, ({ closed, conflicts }, elapsedMs) => {
    if (closed.length === 0) return { warnings: conflicts.map(portConflictWarning) };
    const fix = "stop the program that has the port, or publish another one";
    const failure = `${closed.map(portConflictText).join("; ")}: ${fix}`;
    return elapsedMs < RELEASE_MS_MAX ? undefined : { failure, warnings: [] };
  });
}

/** The tasks already run, so a failed query counts as no conflict. */
async function conflictsOf(
  client: OperationClient,
  serviceIds: ReadonlySet<string>,
): Promise<Readonly<Record<"closed" | "conflicts", readonly ProgramPort[]>>> {
  const control = await client.control();
  const listed = collectPages(control.listNodes({ filters: [] }, { signal: client.signal }));
  const { nodes, programPorts } = await listed.catch((error: unknown) => {
    if (isSwarmError(error)) return { nodes: [], programPorts: [] };
    throw error;
  });
  const ready = nodes.filter(({ status }) => status?.state === NodeStatus_State.READY).length;
  const conflicts = programPorts.filter(({ serviceId }) => serviceIds.has(serviceId));
  return {
    conflicts,
    closed: conflicts.filter((each) => ready > 0 && each.nodes.length + (each.unlistedNodes ?? 0) >= ready),
  };
}
