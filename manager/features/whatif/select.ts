// Chooses the nodes that fail together in a scenario.

import { SwarmError, invalid } from "../../../proto/base/errors.ts";
import type { Scenario } from "../../../proto/gen/whatif.ts";
import { isDown, nodeName, zoneOf } from "../../../proto/model/node.ts";
import { meetsConstraint, parseConstraint } from "../../../proto/model/service/constraint.ts";
import { findNode } from "../../lifecycle/nodes/nodes.ts";
import { compareText } from "../../../proto/base/text.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export type Selection = Pick<Scenario, "name" | "nodeIds">;

/** Takes a ref or a constraint. Throws if it selects nothing, so that a typo does not look like a safe outage. */
export function selectNodes(view: ReadTx, text: string): readonly string[] {
  if (!text.includes("=")) return [findNode(view, text).id];
  const constraint = parseConstraint(text);
  if (constraint.subject.kind === "unknown")
    throw invalid(`invalid constraint "${text}": ${constraint.subject.reason}`);
  const nodes = view.nodes.all().filter((node) => meetsConstraint(node, constraint));
  if (nodes.length === 0) throw new SwarmError("NotFound", `no node meets ${text}: see "tsswarm node ls"`);
  return nodes.map(({ id }) => id);
}

/** Leaves out nodes that are down, and zones of one node, which would repeat that node's scenario. */
export function eachNodeAndZone(view: ReadTx): readonly Selection[] {
  const nodes = view.nodes.all().filter((node) => !isDown(node));
  const zones = [...Map.groupBy(nodes, zoneOf)].flatMap(([zone, members]) =>
    zone === undefined || members.length === 1
      ? []
      : { name: `node.labels.zone==${zone}`, nodeIds: members.map(({ id }) => id) },
  );
  const singles = nodes.map((node) => ({ name: nodeName(node), nodeIds: [node.id] }));
  return [singles, zones].flatMap((list) => list.sort((a, b) => compareText(a.name, b.name)));
}
