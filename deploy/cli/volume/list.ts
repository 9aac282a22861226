// `tsswarm volume ls`. A manager's table shows the cluster's volumes. Scripts, which use -q or --format, get Docker's
// list of this node's volumes unless they pass --cluster.

import { type Command, Option } from "commander";
import { errorText, hasReason, isSwarmError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { Volume } from "../../../proto/gen/local.ts";
import { ClusterVolume } from "../../../proto/gen/volumes.ts";
import { ANONYMOUS_LABEL } from "../../../proto/model/volume/volume.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { labelTexts } from "../../client/describe/labels.ts";
import { type Context, warnAll } from "../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";
import { FORMAT_HELP, collectFilter, filtersOf } from "../options.ts";
import { clusterVolumes, printClusterVolumes } from "./cluster.ts";

const COLUMNS: Columns = [
  ["DRIVER", "Driver"],
  ["VOLUME NAME", "Name"],
];
/** Docker's placeholder for fields of cluster volumes and for values that it does not compute in a list. */
const UNKNOWN = "N/A";
const CLUSTER_FILTERS: readonly string[] = ["node", "service", "status"];

export function addListCommand(command: Command, context: Context): void {
  command
    .command("ls")
    .alias("list")
    .description("List volumes")
    .option("--cluster", "List the named volumes of all nodes (a manager's default, unless -q or --format is given)")
    .option(
      "-f, --filter <filter>",
      "Provide filter values (dangling, driver, label, name; for the cluster also node, service, status)",
      collectFilter,
    )
    .option("--format <string>", FORMAT_HELP)
    .addOption(new Option("--local", "List only this node's volumes").conflicts("cluster"))
    .option("-q, --quiet", "Only display volume names")
    .action(async (options: ListOptions & { cluster?: boolean; local?: boolean }) => {
      const { cluster = false, format, local = false, quiet = false } = options;
      if (cluster) printClusterVolumes(context, await clusterVolumes(context, options), options);
      else if (local || quiet || format !== undefined) await printLocal(context, options);
      else await printTable(context, options);
    });
}

async function printTable(context: Context, options: ListOptions): Promise<void> {
  const { description, isManager, nodeId } = await (await context.local()).info({}, { signal: context.signal });
  if (!isManager) return printLocal(context, options);
  const listed = await clusterVolumes(context, options).catch((error: unknown) => {
    if (!isSwarmError(error, "Unavailable")) throw error;
    warnAll(context, [asWarning("node-not-listed", `only this node's volumes are listed: ${errorText(error)}`)]);
    return undefined;
  });
  if (listed === undefined) return printLocal(context, options);
  // The cluster does not know anonymous volumes, or those of a plugin that no task has used. "dangling" means something
  // else there, so a local match could be a volume that the cluster has left out.
  const keys = filtersOf(options.filter).map(({ key }) => key);
  const own = keys.some((key) => CLUSTER_FILTERS.includes(key))
    ? []
    : await localVolumes(context, options).catch(unlessViewer);
  const known = new Set(listed.volumes.map(({ name }) => name));
  const hostname = description?.hostname ?? "";
  const others = own
    .filter(({ labels, name }) => !known.has(name) && (ANONYMOUS_LABEL in labels || !keys.includes("dangling")))
    .map(({ driver, name }) => ClusterVolume.create({ name, driver, nodeId, hostname, status: "local" }));
  printClusterVolumes(context, { ...listed, volumes: [...listed.volumes, ...others] }, options);
}

async function localVolumes(context: Context, { filter }: ListOptions): Promise<readonly Volume[]> {
  const local = await context.local();
  return (await collectPages(local.listVolumes({ filters: filtersOf(filter) }, { signal: context.signal }))).volumes;
}

async function printLocal(context: Context, options: ListOptions): Promise<void> {
  const rows = (await localVolumes(context, options)).map(volumeRow);
  printList(context, { rows, columns: COLUMNS, id: "Name" }, options);
}

/** A viewer may list the cluster's volumes, but not a node's. */
function unlessViewer(error: unknown): readonly Volume[] {
  if (hasReason(error, "role-required")) return [];
  throw error;
}

function volumeRow({ driver, labels, mountpoint, name, scope }: Volume): Row {
  return {
    Availability: UNKNOWN,
    Driver: driver,
    Group: UNKNOWN,
    Labels: labelTexts(labels).join(","),
    Links: UNKNOWN,
    Mountpoint: mountpoint,
    Name: name,
    Scope: scope || "local",
    Size: UNKNOWN,
    Status: UNKNOWN,
  };
}
