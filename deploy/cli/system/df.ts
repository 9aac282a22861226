// `tsswarm system df`: shows the disk usage of images, containers, volumes, the build cache and the trash.

import type { Command } from "commander";
import { sum } from "../../../proto/base/arrays.ts";
import { invalid } from "../../../proto/base/errors.ts";
import { ago, printDecimalBytes } from "../../../proto/base/units.ts";
import type { ContainerUsage, ImageUsage } from "../../../proto/gen/local.ts";
import {
  type DiskUsage,
  type UsageTotal,
  type UsageTotals,
  clusterDiskUsage,
  diskUsage,
  totalsOf,
} from "../../client/queries/disk-usage.ts";
import { CACHE_COLUMNS, cacheRow } from "../build/cache.ts";
import { type Context, printable } from "../context.ts";
import { ellipsis } from "../format/ellipsis.ts";
import { type Columns, type Row, formatList } from "../format/list.ts";
import { imageRows } from "../image/ls.ts";
import { FORMAT_HELP } from "../options.ts";
import { printNodeRows } from "./node-rows.ts";

const SUMMARY: Columns = [
  ["TYPE", "Type"],
  ["TOTAL", "TotalCount"],
  ["ACTIVE", "Active"],
  ["SIZE", "Size"],
  ["RECLAIMABLE", "Reclaimable"],
];
const NODES: Columns = [
  ["IMAGES", "Images"],
  ["CONTAINERS", "Containers"],
  ["VOLUMES", "Volumes"],
  ["BUILD CACHE", "BuildCache"],
  ["TRASH", "Trash"],
  ["RECLAIMABLE", "Reclaimable"],
];
const IMAGES: Columns = [
  ["REPOSITORY", "Repository"],
  ["TAG", "Tag"],
  ["IMAGE ID", "ID"],
  ["CREATED", "CreatedSince"],
  ["SIZE", "Size"],
  ["SHARED SIZE", "SharedSize"],
  ["UNIQUE SIZE", "UniqueSize"],
  ["CONTAINERS", "Containers"],
];
const CONTAINERS: Columns = [
  ["CONTAINER ID", "ID"],
  ["IMAGE", "Image"],
  ["COMMAND", "Command"],
  ["LOCAL VOLUMES", "LocalVolumes"],
  ["SIZE", "Size"],
  ["CREATED", "RunningFor"],
  ["STATUS", "Status"],
  ["NAMES", "Names"],
];
const VOLUMES: Columns = [
  ["VOLUME NAME", "Name"],
  ["LINKS", "Links"],
  ["SIZE", "Size"],
];
const COMMAND_MAX = 20;

export function addDf(command: Command, context: Context): void {
  command
    .description("Show disk usage of this node, or of all")
    .option("--cluster", "Show a row for each node")
    .option("--format <string>", FORMAT_HELP)
    .option("-v, --verbose", "Show detailed information on space usage")
    .action(async (options: { cluster?: boolean; format?: string; verbose?: boolean }) => {
      if (options.cluster === true) {
        if (options.verbose === true) throw invalid("--verbose describes one node: use --node instead of --cluster");
        const results = await clusterDiskUsage(context);
        printNodeRows(context, { results, columns: NODES, rowOf: nodeRow }, options);
        return;
      }
      if (options.verbose === true && !["table", "json", undefined].includes(options.format))
        throw invalid("--verbose supports only --format 'table' or 'json'");
      const usage = await diskUsage(context);
      const text =
        options.verbose === true
          ? detailed(usage, context.now(), options.format === "json")
          : formatList({ rows: summary(totalsOf(usage)), columns: SUMMARY, id: "Type" }, options);
      context.stdout.write(printable(context, text, options.format));
    });
}

function summary({ cache, containers, images, trash, volumes }: UsageTotals): readonly Row[] {
  return [
    rowOf("Images", images),
    rowOf("Containers", containers),
    rowOf("Local Volumes", volumes),
    rowOf("Build Cache", cache),
    // Scripts that read Docker's four rows keep working while the trash is empty.
    ...(trash.count > 0 ? [rowOf("Trash", trash)] : []),
  ];
}

function rowOf(type: string, { active, bytes, count, reclaimableBytes }: UsageTotal): Row {
  const part = bytes > 0 ? ` (${Math.floor((reclaimableBytes * 100) / bytes)}%)` : "";
  return {
    Type: type,
    TotalCount: String(count),
    Active: String(active),
    Size: printDecimalBytes(bytes, 4),
    Reclaimable: `${printDecimalBytes(reclaimableBytes, 4)}${part}`,
  };
}

function nodeRow(totals: UsageTotals): Row {
  return {
    Images: printDecimalBytes(totals.images.bytes, 4),
    Containers: printDecimalBytes(totals.containers.bytes, 4),
    Volumes: printDecimalBytes(totals.volumes.bytes, 4),
    BuildCache: printDecimalBytes(totals.cache.bytes, 4),
    Trash: printDecimalBytes(totals.trash.bytes, 4),
    Reclaimable: printDecimalBytes(sum(Object.values(totals).map(({ reclaimableBytes }) => reclaimableBytes)), 4),
  };
}

function detailed(usage: DiskUsage, now: number, isJson: boolean): string {
  const images = usage.images.flatMap((each) => imageUsageRow(each, now));
  const containers = usage.containers.map((each) => containerRow(each, now));
  const volumes = usage.volumes.map(({ sizeBytes, volume }) => ({
    Name: volume?.name ?? "",
    Links: String(volume?.containers ?? 0),
    Size: printDecimalBytes(sizeBytes, 4),
  }));
  const cache = usage.cache.map((record) => cacheRow(record, now));
  if (isJson)
    return `${JSON.stringify({ Images: images, Containers: containers, Volumes: volumes, BuildCache: cache })}\n`;
  const list = (rows: readonly Row[], columns: Columns): string => formatList({ rows, columns, id: "ID" }, {});
  return [
    `Images space usage:\n\n${list(images, IMAGES)}`,
    `Containers space usage:\n\n${list(containers, CONTAINERS)}`,
    `Local Volumes space usage:\n\n${list(volumes, VOLUMES)}`,
    `Build cache usage:\n\n${list(cache, CACHE_COLUMNS)}`,
  ].join("\n");
}

/** Shows an image only under its first name. */
function imageUsageRow({ image, sharedBytes, sizeBytes }: ImageUsage, now: number): readonly Row[] {
  if (image === undefined) return [];
  const [first] = imageRows(image, { now, truncate: true, withDigests: false });
  const sizes = {
    Size: printDecimalBytes(sizeBytes, 4),
    SharedSize: printDecimalBytes(sharedBytes, 4),
    UniqueSize: printDecimalBytes(sizeBytes - sharedBytes, 4),
  };
  return first === undefined ? [] : [{ ...first, ...sizes }];
}

function containerRow(container: ContainerUsage, now: number): Row {
  const command = container.command.join(" ");
  return {
    ID: container.id.slice(0, 12),
    Image: container.image,
    Command: `"${ellipsis(command, COMMAND_MAX)}"`,
    LocalVolumes: String(container.volumes),
    Size: printDecimalBytes(container.sizeBytes, 4),
    RunningFor: ago(container.createdAtMs, now),
    Status: container.isRunning ? "Up" : "Exited",
    Names: container.taskName,
  };
}
