// Reports what the managers could not know about the nodes' firewalls when they stored a service: the numbers of its
// dynamic ports, and that a node fails to apply its firewall.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import type { PortConfig } from "../../../../proto/gen/specs.ts";
import { closedPortWarnings } from "../../../../proto/model/network/firewall-commands.ts";
import { isIngressPort } from "../../../../proto/model/network/port.ts";
import { isDown } from "../../../../proto/model/node.ts";
import {
  type NormalizedNode,
  normalizeNode,
  normalizeService,
  normalizeTask,
} from "../../../../proto/model/objects.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { poll } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";

/** The leader allocates a port right after it has stored the service. */
const ALLOCATION = { everyMs: 100, maxMs: 2_000 } as const;

interface ClosedPortsRequest {
  readonly serviceIds: Iterable<string>;
  /** The warnings that the user has seen. */
  readonly shown: readonly WarningText[];
}

export async function reportClosedPorts(
  client: OperationClient,
  { serviceIds, shown }: ClosedPortsRequest,
  onProgress: OnProgress,
): Promise<void> {
  let nodes: readonly NormalizedNode[] | undefined;
  try {
    for (const id of serviceIds) {
      nodes ??= await nodesWithFirewall(client);
      const warnings = nodes.length === 0 ? [] : await warningsOf(client, id, nodes);
      // A stack's warnings have a prefix.
      reportWarnings(
        onProgress,
        warnings.filter((warning) => !shown.some((text) => text.endsWith(warning))),
      );
    }
  } catch (error) {
    // The change is made, so a failed query must not fail it.
    if (!isSwarmError(error) || client.signal.aborted) throw error;
  }
}

async function nodesWithFirewall(client: OperationClient): Promise<readonly NormalizedNode[]> {
  const { nodes } = await collectPages((await client.control()).listNodes({ filters: [] }, { signal: client.signal }));
  return nodes.map(normalizeNode).filter((node) => node.description.firewall !== undefined && !isDown(node));
}

async function warningsOf(
  client: OperationClient,
  id: string,
  nodes: readonly NormalizedNode[],
): Promise<WarningText[]> {
  const [control, call] = [await client.control(), { signal: client.signal }];
  const read = async () => normalizeService(await control.getService({ ref: id }, call));
  const { endpoint, spec } = await poll(client, { read, everyMs: ALLOCATION.everyMs }, (service, elapsedMs) => {
    const isAllocated = service.endpoint?.ports.length === service.spec.endpoint.ports.length;
    return isAllocated || elapsedMs >= ALLOCATION.maxMs ? service : undefined;
  });
  const requested = spec.endpoint.ports;
  const filters = [{ key: "service", values: [id] }];
  const { tasks } = requested.every(isIngressPort)
    ? { tasks: [] }
    : await collectPages(control.listTasks({ filters }, call));
  const running = tasks.map(normalizeTask).filter(({ status }) => status.state === TaskState.RUNNING);
  const isDynamic = ({ protocol, publishedPort }: PortConfig): boolean =>
    !requested.some((port) => port.protocol === protocol && port.publishedPort === publishedPort);
  return closedPortWarnings(
    `service ${spec.name}`,
    nodes.map(({ description: { firewall, hostname }, id: node }) => {
      const onHost = running.flatMap(({ nodeId, status }) => (nodeId === node ? status.ports : []));
      const ports = [...(endpoint?.ports ?? []).filter(isIngressPort), ...onHost].filter(
        (port) => port.behindFirewall === true && (firewall?.error !== undefined || isDynamic(port)),
      );
      return { name: hostname, firewall, ports };
    }),
  );
}
