// Reads how much space images, containers, volumes, the build cache and the trash take, on one node or on each.

import { sum } from "../../../proto/base/arrays.ts";
import type { ContainerUsage, ImageUsage, VolumeUsage } from "../../../proto/gen/local.ts";
import type { BuildCacheRecord } from "../../docker/json/responses.ts";
import { type NodeResult, onEachNode } from "../each-node.ts";
import type { OperationClient } from "../operation.ts";

export interface DiskUsage {
  readonly images: readonly ImageUsage[];
  readonly containers: readonly ContainerUsage[];
  readonly volumes: readonly VolumeUsage[];
  readonly cache: readonly BuildCacheRecord[];
  readonly imagesBytes: number;
  readonly imagesReclaimableBytes: number;
  readonly trashCount: number;
  readonly trashBytes: number;
}

export interface UsageTotal {
  readonly count: number;
  readonly active: number;
  readonly bytes: number;
  readonly reclaimableBytes: number;
}

export type UsageTotals = Readonly<Record<"images" | "containers" | "volumes" | "cache" | "trash", UsageTotal>>;

export async function diskUsage(client: OperationClient): Promise<DiskUsage> {
  const parts = await Array.fromAsync((await client.local()).diskUsage({}, { signal: client.signal }));
  return {
    images: parts.flatMap(({ images }) => images),
    containers: parts.flatMap(({ containers }) => containers),
    volumes: parts.flatMap(({ volumes }) => volumes),
    cache: await (await client.builds()).cacheRecords(),
    imagesBytes: sum(parts.map(({ imagesBytes }) => imagesBytes)),
    imagesReclaimableBytes: sum(parts.map(({ imagesReclaimableBytes }) => imagesReclaimableBytes)),
    trashCount: sum(parts.map(({ trashCount }) => trashCount)),
    trashBytes: sum(parts.map(({ trashBytes }) => trashBytes)),
  };
}

export function clusterDiskUsage(client: OperationClient): Promise<readonly NodeResult<UsageTotals>[]> {
  return onEachNode(client, async (node) => totalsOf(await diskUsage(node)));
}

export function totalsOf({ cache, containers, images, volumes, ...usage }: DiskUsage): UsageTotals {
  const ended = containers.filter(({ isRunning }) => !isRunning);
  const unused = volumes.filter(({ isRetained, volume }) => volume?.containers === 0 && isRetained !== true);
  const ownCache = cache.filter(({ Shared }) => !Shared);
  return {
    images: {
      count: images.length,
      active: images.filter(({ image }) => (image?.containers ?? 0) > 0).length,
      bytes: usage.imagesBytes,
      reclaimableBytes: usage.imagesReclaimableBytes,
    },
    containers: totalOf(containers, ended),
    volumes: totalOf(volumes, unused),
    cache: {
      count: cache.length,
      active: cache.filter(({ InUse }) => InUse).length,
      bytes: sum(ownCache.map(({ Size }) => Size)),
      reclaimableBytes: sum(ownCache.map(({ InUse, Size }) => (InUse ? 0 : Size))),
    },
    // No prune frees it.
    trash: { count: usage.trashCount, active: 0, bytes: usage.trashBytes, reclaimableBytes: 0 },
  };
}

function totalOf<T extends { readonly sizeBytes: number }>(all: readonly T[], unused: readonly T[]): UsageTotal {
  const bytesOf = (list: readonly T[]): number => sum(list.map(({ sizeBytes }) => sizeBytes));
  return {
    count: all.length,
    active: all.length - unused.length,
    bytes: bytesOf(all),
    reclaimableBytes: bytesOf(unused),
  };
}
