// Reports each node's end of the WireGuard tunnel, from the store and the leader's sessions.

import type { TunnelStatus } from "../../../proto/gen/tunnel-control.ts";
import type { TunnelEntry } from "../../../proto/gen/tunnel.ts";
import { tunnelProblem, usesTunnel } from "../../../proto/model/network/tunnel-use.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import { hasRegistered } from "../../../proto/model/registered.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { compareText } from "../../../proto/base/text.ts";

export interface TunnelDeps {
  /** What the leader knows about a node besides the store. */
  readonly tunnelOf?: (nodeId: string) => {
    readonly entry: TunnelEntry | undefined;
    readonly applied: boolean;
    readonly error: string;
  };
}

export function tunnelStatus(view: ReadTx, { tunnelOf }: TunnelDeps): TunnelStatus {
  const nodes = view.nodes
    .all()
    .filter(hasRegistered)
    .map((node) => {
      const live = tunnelOf?.(node.id);
      return {
        nodeId: node.id,
        name: nodeName(node),
        down: isDown(node),
        support: node.description.tunnel,
        entry: live?.entry,
        problem: tunnelProblem(node) ?? "",
        applied: live?.applied ?? false,
        error: live?.error ?? "",
      };
    });
  return { inUse: usesTunnel(view), nodes: nodes.sort((a, b) => compareText(a.name, b.name)) };
}
