// Drains or activates a node.

import { NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import type { OnProgress } from "../../../../client/operation.ts";
import { type DrainProgress, drainLines, drainNodes, planDrain } from "../../../../client/operations/node/drain.ts";
import { updateNode } from "../../../../client/operations/node/update.ts";
import { withNodeNames } from "../../../../client/operations/service/plan.ts";
import { moveReporter } from "../../../../client/operations/volume/move-text.ts";
import type { NodeAction } from "../../../api/actions.ts";
import { text } from "../fields.ts";
import type { ActionHandler } from "../handler.ts";
import { readNode } from "../target.ts";
import { describeTasks } from "../task-plan.ts";

const NOTES = {
  drain: "The node gets no new tasks. Its tasks move to other nodes, and those of jobs and global services stop.",
  activate: "The node can get tasks again, starting with those of global services and those that wait for a node.",
};

export const AVAILABILITY: ActionHandler<NodeAction> = {
  writes: ["updateNode"],
  parse: ({ kind, node }) => ({ kind: kind as NodeAction["kind"], node: text(node, "node") }),
  read: readNode,
  command: ({ kind, node }) => ({
    words: kind === "drain" ? ["node", "drain", "--wait"] : ["node", "update", "--availability=active"],
    target: node,
  }),
  plan: async ({ client }, { kind, node }) => {
    if (kind === "activate") return { note: NOTES.activate };
    const found = describeTasks(await withNodeNames(client, await planDrain(client, { refs: [node] })));
    // The warnings name the data that stays behind.
    return { ...found, note: NOTES.drain, dependsOn: found.warnings };
  },
  run: async ({ client, print, status }, { kind, node: ref }) => {
    const showMoves = moveReporter(status);
    const show: OnProgress<DrainProgress> = (event) => {
      if (event.kind === "warning") print(event.message);
      else if (event.kind === "accepted") print(ref);
      else if (event.kind === "moves") showMoves(event.moves, client.now());
      else status(drainLines(event));
    };
    if (kind === "drain") await drainNodes(client, { refs: [ref], wait: true }, show);
    else await updateNode(client, { ref, availability: NodeSpec_Availability.ACTIVE }, show);
    return { kind: "done" };
  },
};
