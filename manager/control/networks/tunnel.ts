// Reports each node's end of the WireGuard tunnel, from the store and the leader's sessions.

import type { TunnelStatus } from "../../../proto/gen/tunnel-control.ts";
import type { TunnelEntry, TunnelSupport } from "../../../proto/gen/tunnel.ts";
import { tunnelProblem, usesTunnel } from "../../../proto/model/network/tunnel-use.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { hasRegistered } from "../../../proto/model/registered.ts";
import type { ReadTx } from "../../store/tx.ts";
import { compareText } from "../text.ts";

export interface TunnelDeps {
  /** What the leader knows about a node besides the store. */
  readonly tunnelOf?: (nodeId: string) => {
    /** As reported in the node's session. The store omits it until the cluster needs format level 3. */
    readonly support: TunnelSupport | undefined;
    readonly entry: TunnelEntry | undefined;
    readonly applied: boolean;
    readonly error: string;
  };
}

export function tunnelStatus(view: ReadTx, { tunnelOf }: TunnelDeps): TunnelStatus {
  const nodes = view.nodes
    .all()
    .filter(hasRegistered)
    .map((stored) => {
      const live = tunnelOf?.(stored.id);
      const support = stored.description.tunnel ?? live?.support;
      const node: NormalizedNode = { ...stored, description: { ...stored.description, tunnel: support } };
      return {
        nodeId: node.id,
        name: nodeName(node),
        down: isDown(node),
        support,
        entry: live?.entry,
        problem: tunnelProblem(node) ?? "",
        applied: live?.applied ?? false,
        error: live?.error ?? "",
      };
    });
  return { inUse: usesTunnel(view), nodes: nodes.sort((a, b) => compareText(a.name, b.name)) };
}
