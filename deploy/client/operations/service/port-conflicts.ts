// Reports when a service's port is not published on a node because a host process already listens on it.

import { isSwarmError, preconditionError } from "../../../../proto/base/errors.ts";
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

export function portConflictText({ nodes, port, serviceName }: ProgramPort): string {
  return `port ${port} is already in use on ${nodes.join(", ")}, so service ${serviceName} is not published there`;
}

export async function portConflictWarnings(
  client: OperationClient,
  serviceIds: ReadonlySet<string>,
): Promise<readonly WarningText[]> {
  return (await conflictsOf(client, serviceIds)).conflicts.map(portConflictWarning);
}

/** Throws FailedPrecondition if a port stays in use on every node, so that no client can reach its service. */
export async function untilPublished(
  client: OperationClient,
  serviceIds: ReadonlySet<string>,
): Promise<readonly WarningText[]> {
  const read = (): ReturnType<typeof conflictsOf> => conflictsOf(client, serviceIds);
  const first = await read();
  // A program that was just stopped is still reported until the nodes try again.
  const { conflicts } =
    first.closed.length === 0
      ? first
      : await poll(client, { read, everyMs: POLL_MS }, (found, elapsedMs) => {
          if (found.closed.length === 0) return found;
          if (elapsedMs < RELEASE_MS_MAX) return undefined;
          const fix = "the change is saved: stop the program that has the port, or publish another one";
          throw preconditionError([...found.closed.map(portConflictText), fix].join("; "));
        });
  return conflicts.map(portConflictWarning);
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
  return { conflicts, closed: conflicts.filter((each) => ready > 0 && each.nodes.length >= ready) };
}
