// The alert conditions of nodes, with what they mean for the volumes there.

import type { ReadTx } from "../../persistence/store/tx.ts";
import { type Finding, nodeDown, diskFull, type AlertCondition } from "../../../proto/model/monitoring/conditions.ts";
import { lostWriters } from "../../mechanisms/volumes/remedies/lost-writers.ts";
import { lostHomes } from "../../mechanisms/volumes/remedies/lost-homes.ts";
import { isOnHost } from "../../../proto/model/volume/host-path.ts";
import { shortList } from "../../../proto/base/text.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { nodeName } from "../../../proto/model/node.ts";

const VOLUMES_NAMED_MAX = 5;

export function nodeDownWithHomes(view: ReadTx, id: string): Finding {
  const finding = nodeDown(view.nodes.get(id));
  if (typeof finding === "string") return finding;
  const reasons = [finding.reason, ...lostWriters(view, id), ...lostHomes(view, view.volumes.byNode(id), 1)];
  return { ...finding, reason: reasons.filter((reason) => reason !== "").join("; ") };
}

/** A volume without a size is as full as its node's disk. */
export function diskFullWithVolumes(view: ReadTx, id: string): Finding {
  const finding = diskFull(view.nodes.get(id));
  if (typeof finding === "string") return finding;
  const plain = view.volumes
    .byNode(id)
    .filter((copy) => !copy.shared && !isOnHost(copy) && !copy.stale && !copy.disk?.capacityBytes);
  const names = shortList(plain.map(({ name }) => name).sort(), VOLUMES_NAMED_MAX);
  return plain.length === 0 ? finding : { ...finding, reason: `these volumes may run out of space: ${names}` };
}

/** A node is still stored as ready in a new leader's first moments, so only a session shows that it is up. */
export function notConnectedYet(
  view: ReadTx,
  id: string,
  hasSession: (nodeId: string) => boolean,
): AlertCondition | undefined {
  const node = view.nodes.get(id);
  if (node === undefined || node.status.state === NodeStatus_State.DOWN) return undefined;
  if (node.status.state === NodeStatus_State.READY && hasSession(id)) return undefined;
  return { objectName: nodeName(node), reason: "it has not connected to the current leader yet" };
}
