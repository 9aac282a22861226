// Finds the nodes that are not upgraded yet, and rejects a spec that would harm them.

import { preconditionError } from "../../../proto/base/errors.ts";
import { shortList } from "../../../proto/base/text.ts";
import type { Feature } from "../../../proto/model/feature-finder.ts";
import { levelOfVersion } from "../../../proto/model/levels.ts";
import { FEW_PORTS_MAX } from "../../../proto/model/network/port.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import type { ReadTx } from "../../store/tx.ts";

const MANY_PORTS_LEVEL = 3;

export function nodesBelow(view: ReadTx, level: number): readonly NormalizedNode[] {
  return view.nodes
    .all()
    .filter(({ description: { engineVersion } }) => engineVersion !== "" && levelOfVersion(engineVersion) < level);
}

/** Throws FailedPrecondition, naming the nodes, unless workers as well as managers support the feature. */
export function checkEveryNode(view: ReadTx, { level, what }: Pick<Feature, "level" | "what">): void {
  const names = nodesBelow(view, level).map((node) => nodeName(node));
  if (names.length === 0) return;
  throw preconditionError(`${what} needs every node upgraded: upgrade ${shortList(names, 10)} first`);
}

/** Ingress ports go to every node, and older ones have small netlink buffers. A service keeps what it already has. */
export function checkPortCount(view: ReadTx, id: string, spec: NormalizedServiceSpec): void {
  const before = view.services.get(id)?.spec.endpoint.ports.length ?? 0;
  if (spec.endpoint.ports.length <= Math.max(FEW_PORTS_MAX, before)) return;
  checkEveryNode(view, { level: MANY_PORTS_LEVEL, what: `publishing more than ${FEW_PORTS_MAX} ports` });
}
