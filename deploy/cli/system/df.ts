// `tsswarm system df`: shows the disk usage of this node's images, containers, volumes and build cache.

import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";
import { ago, printDecimalBytes } from "../../../proto/base/units.ts";
import type { ContainerUsage, ImageUsage, VolumeUsage } from "../../../proto/gen/local.ts";
import type { BuildCacheRecord } from "../../docker/json/responses.ts";
import { CACHE_COLUMNS, cacheRecords, cacheRow } from "../build/cache.ts";
import { type Context, printable } from "../context.ts";
import { ellipsis } from "../format/ellipsis.ts";
import { type Columns, type Row, formatList } from "../format/list.ts";
import { imageRows } from "../image/ls.ts";
import { FORMAT_HELP } from "../options.ts";

interface Usage {
  readonly images: readonly ImageUsage[];
  readonly containers: readonly ContainerUsage[];
  readonly volumes: readonly VolumeUsage[];
  readonly cache: readonly BuildCacheRecord[];
  readonly imagesBytes: number;
  readonly imagesReclaimableBytes: number;
}

const SUMMARY: Columns = [
  ["TYPE", "Type"],
  ["TOTAL", "TotalCount"],
  ["ACTIVE", "Active"],
  ["SIZE", "Size"],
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
    .description("Show disk usage of this node")
    .option("--format <string>", FORMAT_HELP)
    .option("-v, --verbose", "Show detailed information on space usage")
    .action(async (options: { format?: string; verbose?: boolean }) => {
      if (options.verbose === true && !["table", "json", undefined].includes(options.format))
        throw invalid("--verbose supports only --format 'table' or 'json'");
      const usage = await gatherUsage(context);
      const text =
        options.verbose === true
          ? detailed(usage, context.now(), options.format === "json")
          : formatList({ rows: summary(usage), columns: SUMMARY, id: "Type" }, options);
      context.stdout.write(printable(context, text, options.format));
    });
}

async function gatherUsage(context: Context): Promise<Usage> {
  const images: ImageUsage[] = [];
  const containers: ContainerUsage[] = [];
  const volumes: VolumeUsage[] = [];
  let [imagesBytes, imagesReclaimableBytes] = [0, 0];
  for await (const part of (await context.local()).diskUsage({}, { signal: context.signal })) {
    images.push(...part.images);
    containers.push(...part.containers);
    volumes.push(...part.volumes);
    imagesBytes += part.imagesBytes;
    imagesReclaimableBytes += part.imagesReclaimableBytes;
  }
  const cache = await cacheRecords(context);
  return { images, containers, volumes, cache, imagesBytes, imagesReclaimableBytes };
}

function summary({ cache, containers, images, imagesBytes, imagesReclaimableBytes, volumes }: Usage): readonly Row[] {
  const ended = containers.filter(({ isRunning }) => !isRunning);
  const unused = volumes.filter(({ isRetained, volume }) => volume?.containers === 0 && isRetained !== true);
  const ownCache = cache.filter(({ Shared }) => !Shared).map(({ Size, InUse }) => ({ sizeBytes: Size, InUse }));
  const usedImages = images.filter(({ image }) => (image?.containers ?? 0) > 0);
  return [
    rowOf("Images", {
      total: images.length,
      active: usedImages.length,
      bytes: imagesBytes,
      free: imagesReclaimableBytes,
    }),
    rowOf("Containers", {
      total: containers.length,
      active: containers.length - ended.length,
      bytes: sum(containers),
      free: sum(ended),
    }),
    rowOf("Local Volumes", {
      total: volumes.length,
      active: volumes.length - unused.length,
      bytes: sum(volumes),
      free: sum(unused),
    }),
    rowOf("Build Cache", {
      total: cache.length,
      active: cache.filter(({ InUse }) => InUse).length,
      bytes: sum(ownCache),
      free: sum(ownCache.filter(({ InUse }) => !InUse)),
    }),
  ];
}

function rowOf(
  type: string,
  of: { readonly total: number; readonly active: number; readonly bytes: number; readonly free: number },
): Row {
  const part = of.bytes > 0 ? ` (${Math.floor((of.free * 100) / of.bytes)}%)` : "";
  return {
    Type: type,
    TotalCount: String(of.total),
    Active: String(of.active),
    Size: printDecimalBytes(of.bytes, 4),
    Reclaimable: `${printDecimalBytes(of.free, 4)}${part}`,
  };
}

function sum(all: readonly { readonly sizeBytes: number }[]): number {
  return all.reduce((bytes, each) => bytes + each.sizeBytes, 0);
}

function detailed(usage: Usage, now: number, isJson: boolean): string {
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
