// The rotation of the root CA as a long operation. Its key is the new root's digest.

import { shortList } from "../../../proto/base/text.ts";
import { hasCaughtUp, targetRoot } from "../../../proto/model/ca-rotation.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { OperationSource } from "../../operations/source.ts";

const NODES_NAMED_MAX = 5;
const ROTATION = { subjects: [], summary: "the root CA is being rotated" };

export const caRotations: OperationSource = {
  kind: "ca-rotation",
  running: (view) =>
    view.clusters.all().flatMap(({ rootCa }) => {
      if (rootCa.rotation === undefined) return [];
      const behind = view.nodes.all().filter((node) => !hasCaughtUp(node, rootCa));
      return {
        ...ROTATION,
        key: targetRoot(rootCa).caDigest,
        author: rootCa.rotation.author,
        startedAtMs: rootCa.rotation.startedAtMs,
        waiting: behind.length === 0 ? "" : shortList(behind.map(nodeName).sort(), NODES_NAMED_MAX),
        advice: behind.some(isDown) ? "start the nodes that are down, or demote and remove them" : undefined,
      };
    }),
  ended: (view) =>
    view.clusters
      .all()
      .filter(({ rootCa }) => rootCa.rotation === undefined)
      .map(({ rootCa }) => ({ ...ROTATION, key: rootCa.caDigest, outcome: "succeeded" })),
};
