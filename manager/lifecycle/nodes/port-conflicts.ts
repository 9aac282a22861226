// Lists the published ports that nodes report as already in use by a host process.

import type { ProgramPort } from "../../../proto/gen/control.ts";
import { nodeName } from "../../../proto/model/node.ts";
import { isIngressPort, effectivePorts, printPort } from "../../../proto/model/network/port.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { compareText } from "../../../proto/base/text.ts";

const NODES_MAX = 20;

/** `reported` holds the reported ports, keyed by node ID. */
export function portConflicts(view: ReadTx, reported: ReadonlyMap<string, readonly string[]>): readonly ProgramPort[] {
  const nodesOf = new Map<string, string[]>();
  for (const [nodeId, ports] of reported) {
    const node = view.nodes.get(nodeId);
    if (node === undefined) continue;
    for (const port of ports) nodesOf.set(port, [...(nodesOf.get(port) ?? []), nodeName(node)]);
  }
  if (nodesOf.size === 0) return [];
  return [...view.services.all()].flatMap((service) =>
    effectivePorts(service)
      .filter(isIngressPort)
      .flatMap((published): readonly ProgramPort[] => {
        const port = printPort(published);
        const all = nodesOf.get(port)?.sort(compareText);
        if (all === undefined) return [];
        const unlisted = all.length > NODES_MAX && { unlistedNodes: all.length - NODES_MAX };
        return [
          { serviceId: service.id, serviceName: service.spec.name, port, nodes: all.slice(0, NODES_MAX), ...unlisted },
        ];
      }),
  );
}
