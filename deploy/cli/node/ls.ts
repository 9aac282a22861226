// `tsswarm node ls`.

import { capitalize, shortList } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { unlockAdvice } from "../../../proto/model/autolock/locked.ts";
import { isDegraded } from "../../../proto/model/network/path-check.ts";
import { isLowOnDisk, voterOf } from "../../../proto/model/node-health.ts";
import { type NormalizedNode, normalizeNode } from "../../../proto/model/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { availabilityName, managerStatusName, nodeStateName } from "../../docker/json/objects.ts";
import { labelTexts } from "../../client/describe/labels.ts";
import { portConflictWarning } from "../../client/operations/service/port-conflicts.ts";
import { type Context, warn, warnAll } from "../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";
import { filtersOf } from "../options.ts";

const COLUMNS: Columns = [
  ["ID", "ID", (row) => `${String(row["ID"])}${row["Self"] === true ? " *" : ""}`],
  ["HOSTNAME", "Hostname"],
  ["STATUS", "Status"],
  ["AVAILABILITY", "Availability"],
  ["MANAGER STATUS", "ManagerStatus"],
  ["ENGINE VERSION", "EngineVersion"],
];

/** Maximum number of node names in one warning. */
const NAMES_MAX = 5;

export async function listNodes(context: Context, options: ListOptions): Promise<void> {
  const { signal } = context;
  const filters = filtersOf(options.filter);
  const self = (await context.local()).info({ nodeIdOnly: true }, { signal });
  // If both calls fail, the list's error is reported.
  self.catch(() => undefined);
  // Lets the request go out, so that the daemon works while the other client loads.
  await new Promise(setImmediate);
  const control = await context.control();
  const { needsRotationIds, nodes, programPorts, warnings } = await collectPages(
    control.listNodes({ filters }, { signal }),
  );
  const info = await self;
  const needsRotation = new Set(needsRotationIds);
  const rows = nodes
    .map(normalizeNode)
    .sort((a, b) => (a.description.hostname < b.description.hostname ? -1 : 1))
    .map((node) => nodeRow(node, info.nodeId, needsRotation.has(node.id)));
  printList(context, { rows, columns: COLUMNS, id: "ID" }, options);
  const locked = nodes
    .map(normalizeNode)
    .filter(({ status }) => status.locked === true)
    .map(({ description }) => asWarning("node-trouble", `a manager is locked: ${unlockAdvice(description.hostname)}`));
  warnAll(context, [...warnings, ...locked, ...fullDisks(nodes.map(normalizeNode))]);
  for (const port of programPorts) warn(context, portConflictWarning(port));
}

function fullDisks(nodes: readonly NormalizedNode[]): readonly WarningText[] {
  const full = nodes.filter(isLowOnDisk).map((node) => {
    const { hostname } = node.description;
    return voterOf(node).isDiskFull ? `${hostname} (full, so it does not count toward the quorum)` : hostname;
  });
  if (full.length === 0) return [];
  return [
    asWarning(
      "node-trouble",
      `disk nearly full on ${shortList(full, NAMES_MAX)}: run "tsswarm system df" there to see usage and "tsswarm system prune" to free space`,
    ),
  ];
}

function nodeRow(node: NormalizedNode, selfId: string, needsRotation: boolean): Row {
  const tlsStatus = needsRotation ? "Needs Rotation" : "Ready";
  return {
    ID: node.id,
    Self: node.id === selfId,
    Hostname: node.description.hostname,
    Status: isDegraded(node.status) ? "Degraded" : capitalize(nodeStateName(node.status.state)),
    Availability: capitalize(availabilityName(node.spec.availability)),
    ManagerStatus: managerStatusName(node),
    TLSStatus: node.certExpiresAtMs === 0 ? "Unknown" : tlsStatus,
    EngineVersion: node.description.engineVersion,
    Labels: labelTexts(node.spec.labels).join(","),
    Address: node.status.addr,
  };
}
