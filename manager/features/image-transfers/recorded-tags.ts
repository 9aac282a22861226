// Stores the names of local images that only one manager has, because the leader's reports are lost with the leader.

import { equalValues } from "../../../proto/base/equal.ts";
import { InventoryTag } from "../../../proto/gen/blobs.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { NodeRole } from "../../../proto/gen/specs.ts";
import { tagOfImage } from "../../../proto/model/image/reference.ts";
import { imageNeeds } from "../../persistence/store/image-needs.ts";
import { type TransferDeps, haveAllReported } from "./transfer.ts";

/** For each node. The names that services use come first. */
const RECORD_BYTES_MAX = 65_536;

/** `reported` has, by node ID, the tags that a node last reported as a manager and that have not been passed on. */
export async function recordTags(
  deps: Pick<TransferDeps, "sources" | "store">,
  reported: ReadonlyMap<string, readonly InventoryTag[]>,
): Promise<void> {
  const { sources, store } = deps;
  const nodes = store.view().nodes.all();
  const managers = nodes.filter(({ role }) => role === NodeRole.MANAGER);
  // Without a second manager, no other leader can follow.
  const recorded = nodes.filter((each) => managers.length > 1 || each.imageTags.length > 0);
  if (recorded.length === 0) return;
  const used = new Set([...imageNeeds(store.view())].map(({ container }) => tagOfImage(container.image)));
  const held = managers
    .filter(({ status }) => status.state === NodeStatus_State.READY)
    .flatMap(({ id }) => sources.locations.tagsOn(id).map((tag) => ({ ...tag, nodeId: id })));
  const holders = Map.groupBy(held, keyOf);
  const isComplete = haveAllReported(deps);
  for (const { id, imageTags } of recorded) {
    const stored = new Set(imageTags.map(keyOf));
    const isInUse = (each: InventoryTag): boolean =>
      used.has(each.tag) ||
      (!isComplete && stored.has(keyOf(each))) ||
      sources.locations.readyNodesWith(each.digest, "whole").some((node) => node.id !== id);
    let bytes = 0;
    const tags = (reported.get(id) ?? [])
      .filter((each) => each.isLocal && isInUse(each))
      .filter((each) => (holders.get(keyOf(each)) ?? []).every(({ nodeId }) => nodeId === id))
      .sort((a, b) => Number(used.has(b.tag)) - Number(used.has(a.tag)) || a.tag.localeCompare(b.tag))
      .filter((each) => (bytes += InventoryTag.encode(each).finish().length) <= RECORD_BYTES_MAX);
    if (equalValues(tags, imageTags)) continue;
    await store.update((tx) => {
      const node = tx.nodes.get(id);
      if (node !== undefined) tx.nodes.update({ ...node, imageTags: tags });
    });
  }
}

function keyOf({ digest, tag }: InventoryTag): string {
  return `${tag}@${digest}`;
}
