// Finds the nodes that are not upgraded yet, and rejects a spec that would harm them.

import { SwarmError } from "../../../proto/base/errors.ts";
import { shortList } from "../../../proto/base/short-list.ts";
import { levelOfVersion } from "../../../proto/model/levels.ts";
import { FEW_PORTS_MAX } from "../../../proto/model/network/port.ts";
import { nodeName } from "../../../proto/model/node-name.ts";
import type { NormalizedNode, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import type { ReadTx } from "../../store/tx.ts";

const MANY_PORTS_LEVEL = 3;

export function nodesBelow(view: ReadTx, level: number): readonly NormalizedNode[] {
  return view.nodes
    .all()
    .filter(({ description: { engineVersion } }) => engineVersion !== "" && levelOfVersion(engineVersion) < level);
}

/** Ingress ports go to every node, and older ones have small netlink buffers. A service keeps what it already has. */
export function checkPortCount(view: ReadTx, id: string, spec: NormalizedServiceSpec): void {
  const before = view.services.get(id)?.spec.endpoint.ports.length ?? 0;
  if (spec.endpoint.ports.length <= Math.max(FEW_PORTS_MAX, before)) return;
  const names = nodesBelow(view, MANY_PORTS_LEVEL).map((node) => nodeName(node));
  if (names.length === 0) return;
  throw new SwarmError(
    "FailedPrecondition",
    `publishing more than ${FEW_PORTS_MAX} ports needs every node upgraded: upgrade ${shortList(names, 10)} first`,
  );
}
