// `tsswarm system prune`: removes this node's unused data and, on a manager, unused cluster networks. With --cluster, it
// removes the unused data of every node.

import type { Command } from "commander";
import { sum } from "../../../proto/base/arrays.ts";
import { printDecimalBytes } from "../../../proto/base/units.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import {
  type PruneRequest,
  type Pruned,
  checkPrune,
  pruneCluster,
  pruneNode,
  prunesCache,
} from "../../client/operations/system/prune.ts";
import { confirmed } from "../confirm.ts";
import { type Context, print } from "../context.ts";
import type { Columns, Row } from "../format/list.ts";
import { type PruneOptions, collectFilter, filtersOf } from "../options.ts";
import { printPruned } from "../pruned.ts";
import { printNodeRows } from "./node-rows.ts";

interface Options extends PruneOptions {
  readonly cluster?: boolean;
  readonly volumes?: boolean;
}

const NODES: Columns = [
  ["IMAGES", "images"],
  ["CONTAINERS", "containers"],
  ["VOLUMES", "volumes"],
  ["BUILD CACHE", "cache"],
];

export function addSystemPrune(command: Command, context: Context): void {
  command
    .description("Remove unused data")
    .option("-a, --all", "Remove all unused images not just dangling ones")
    .option("--cluster", "Prune every node, but no networks")
    .option("--filter <filter>", "Provide filter values (label, label!, until)", collectFilter)
    .option("-f, --force", "Do not prompt for confirmation")
    .option("--volumes", "Prune anonymous volumes")
    .action((options: Options) => prune(context, options));
}

async function prune(context: Context, options: Options): Promise<void> {
  const { all = false, cluster = false, force = false, volumes = false } = options;
  const request = { all, volumes, filters: filtersOf(options.filter) };
  checkPrune(request, context.now());
  const { isManager } = await (await context.local()).info({}, { signal: context.signal });
  if (!force && !(await confirmed(context, warningOf(request, { cluster, isManager })))) return;
  const steps = await (cluster ? onAllNodes : onThisNode)(context, request);
  print(context, `Total reclaimed space: ${printDecimalBytes(sum(steps.map(({ bytes }) => bytes)), 4)}`);
}

async function onThisNode(context: Context, request: PruneRequest): Promise<readonly Pruned[]> {
  const steps: Pruned[] = [];
  for await (const step of pruneNode(context, { ...request, networks: true })) {
    printPruned(context, step);
    steps.push(step);
  }
  return steps;
}

async function onAllNodes(context: Context, request: PruneRequest): Promise<readonly Pruned[]> {
  const results = await pruneCluster(context, request);
  printNodeRows(context, { results, columns: NODES, rowOf: nodeRow }, {});
  return results.flatMap(({ result = [] }) => result);
}

function nodeRow(steps: readonly Pruned[]): Row {
  const bytesOf = (kind: string): number => steps.find(({ what }) => what === kind)?.bytes ?? 0;
  return Object.fromEntries(NODES.map(([, kind]) => [kind, printDecimalBytes(bytesOf(kind), 4)]));
}

function warningOf(
  request: PruneRequest,
  { cluster, isManager }: { readonly cluster: boolean; readonly isManager: boolean },
): string {
  const { all, volumes } = request;
  const what = [
    "all stopped containers",
    ...(cluster ? [] : [`all networks not used by at least one ${isManager ? "service or " : ""}container`]),
    ...(volumes ? ["all anonymous volumes not used by at least one container"] : []),
    all ? "all images without at least one container associated to them" : "all dangling images",
    ...(prunesCache(request) ? [all ? "all build cache" : "unused build cache"] : []),
  ];
  const where = cluster ? " from EVERY NODE, except what services and releases need" : "";
  return asWarning(
    "deletion-requested",
    `WARNING! This will remove${where}:\n${what.map((each) => `  - ${each}\n`).join("")}`,
  );
}
