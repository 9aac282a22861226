// The cluster-wide volume commands: `volume ls --cluster`, `volume use` and `volume forget`.

import type { Command } from "commander";
import { printDecimalBytes, printDuration } from "../../../proto/base/units.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { ClusterVolume, ListClusterVolumesResponse } from "../../../proto/gen/volumes.ts";
import { VOLUME_DRIVER } from "../../../proto/model/volume/volume.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { protectionState } from "../../../proto/model/volume/protection.ts";
import { isHostPath } from "../../../proto/model/volume/host-path.ts";
import { confirmed } from "../confirm.ts";
import { type Context, print, warnAll } from "../context.ts";
import { type Columns, type ListOptions, type Row, printList } from "../format/list.ts";
import { nodeRef } from "../../client/operations/node/ref.ts";
import { filtersOf } from "../options.ts";

const COLUMNS: Columns = [
  ["VOLUME NAME", "Name"],
  ["NODE", "Node"],
  ["SIZE", "Size"],
  ["USERS", "Users"],
  ["STATUS", "Status"],
];

/** Each is shown only if a volume has a value for it, or the format names it. */
const OPTIONAL = [
  { title: "REPLICA AGE", field: "ReplicaAge", cell: ageOf },
  { title: "FAILOVER", field: "Failover", cell: failoverOf },
];

export async function clusterVolumes(context: Context, options: ListOptions): Promise<ListClusterVolumesResponse> {
  const control = await context.control();
  const { format = "table", quiet = false } = options;
  // Measuring sizes walks every directory of every volume.
  const sizes = !quiet && (format === "table" || /Size|json/.test(format));
  const request = { filters: filtersOf(options.filter), sizes };
  return collectPages(control.listClusterVolumes(request, { signal: context.signal }));
}

export function printClusterVolumes(
  context: Context,
  { volumes, warnings }: ListClusterVolumesResponse,
  options: ListOptions,
): void {
  const { format = "table", quiet = false } = options;
  const shown = quiet ? [...new Map(volumes.map((volume) => [volume.name, volume])).values()] : volumes;
  const used = OPTIONAL.filter(({ cell }) => volumes.some((volume) => cell(volume) !== ""));
  const fields = OPTIONAL.filter((each) => used.includes(each) || format.includes(each.field));
  const columns: Columns = [...COLUMNS, ...used.map(({ field, title }) => [title, field] as const)];
  const rows = shown.map((volume) => ({
    ...rowOf(volume),
    ...Object.fromEntries(fields.map(({ cell, field }) => [field, cell(volume)])),
  }));
  printList(context, { rows, columns, id: "Name" }, options);
  warnAll(context, warnings);
}

export function addHomeCommands(command: Command, context: Context): void {
  const { signal } = context;

  command
    .command("use")
    .description("Run services on a specific node's copy of a volume or host path")
    .argument("<volume>")
    .argument("<node>")
    .option("--service <string>", "Only change the home of this service")
    .option("-f, --force", "Assume that the node has the host path")
    .action(async (name: string, node: string, options: { service?: string; force?: boolean }) => {
      const control = await context.control();
      const { service: serviceRef = "" } = options;
      const request = { name, nodeRef: await nodeRef(context, node), serviceRef, force: options.force === true };
      const { hostname, services, warnings } = await control.useVolume(request, { signal });
      print(
        context,
        `${isHostPath(name) ? "Host path" : "Volume"} ${name} on node ${hostname} is now the home of ${services.join(", ")}.`,
      );
      warnAll(context, warnings);
    });

  command
    .command("forget")
    .description("Forget the home node of a volume or host path, so that its task starts without the data")
    .argument("<volume>")
    .option("--node <string>", "Home node to forget, if the volume has several")
    .option("-f, --force", "Do not prompt for confirmation")
    .action(async (name: string, options: { node?: string; force?: boolean }) => {
      const control = await context.control();
      const request = { name, nodeRef: await nodeRef(context, options.node ?? ""), dryRun: true };
      const { alternatives, hostname, nodeId, services } = await control.forgetVolume(request, { signal });
      const instead = alternatives === undefined ? "" : `\nInstead, you can ${alternatives}.`;
      const question = asWarning(
        "deletion-requested",
        `WARNING! ${services.join(", ")} will start on a new, empty volume instead of ${name} on node ${hostname}. No files are deleted.${instead}`,
      );
      if (options.force !== true && !(await confirmed(context, question))) {
        context.exit(1);
        return;
      }
      const { warnings } = await control.forgetVolume({ name, nodeRef: nodeId, dryRun: false }, { signal });
      print(context, `Volume ${name} on node ${hostname} is no longer the home of ${services.join(", ")}.`);
      warnAll(context, warnings);
    });
}

function ageOf({ replicaAgeMs }: ClusterVolume): string {
  return replicaAgeMs === undefined ? "" : printDuration(Math.ceil(replicaAgeMs / 1_000) * 1_000);
}

function failoverOf({ protection }: ClusterVolume): string {
  return protection === undefined ? "" : protectionState(protection);
}

function rowOf({ driver, homeOf, hostname, name, nodeId, sizeBytes, status, users }: ClusterVolume): Row {
  return {
    Driver: driver || VOLUME_DRIVER,
    HomeOf: homeOf.join(","),
    Name: name,
    Node: hostname,
    NodeID: nodeId,
    Size: sizeBytes === undefined ? "N/A" : printDecimalBytes(sizeBytes, 4),
    Status: status,
    Users: users.join(","),
  };
}
