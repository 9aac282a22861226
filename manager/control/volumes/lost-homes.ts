// The warning for removing a node that holds the data of services.

import { shortList } from "../../../proto/base/short-list.ts";
import { nodeName } from "../../../proto/model/node-name.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import type { ReadTx } from "../../store/tx.ts";
import { isHome } from "../../volumes/copies.ts";

const SHOWN_MAX = 20;

export function lostHomes(tx: ReadTx, node: NormalizedNode): readonly string[] {
  const homes = tx.volumes
    .byNode(node.id)
    .filter(isHome)
    .map(({ homeOf, name }) => `${name} (${homeOf.join(", ")})`)
    .sort();
  if (homes.length === 0) return [];
  return [
    `node ${nodeName(node)} is the home of ${homes.length === 1 ? "volume" : "volumes"} ${shortList(homes, SHOWN_MAX)}. ` +
      'The data stays on that host. Choose another copy with "tsswarm volume use NAME NODE", or start empty with "tsswarm volume forget NAME".',
  ];
}
