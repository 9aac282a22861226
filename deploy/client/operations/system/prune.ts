// Removes the unused data of one node or of all. Each node asks the leader what the cluster still needs.

import { sum } from "../../../../proto/base/arrays.ts";
import { invalid } from "../../../../proto/base/errors.ts";
import type { Filter } from "../../../../proto/gen/control.ts";
import { PruneVolumesRequest } from "../../../../proto/gen/local.ts";
import { checkPruneFilters } from "../../../../proto/model/prune-filters.ts";
import { pruneRequest } from "../../../docker/json/image-requests.ts";
import { type NodeResult, onEachNode } from "../../each-node.ts";
import type { OperationClient } from "../../operation.ts";

export interface PruneRequest {
  /** Also removes unused images that have tags, and the build cache that images share. */
  readonly all: boolean;
  readonly volumes: boolean;
  readonly filters: readonly Filter[];
}

/** One step of a prune has ended. */
export interface Pruned {
  readonly what: "containers" | "networks" | "volumes" | "images" | "cache";
  /** What it removed, as Docker lists it. */
  readonly lines: readonly string[];
  readonly bytes: number;
  /** A message for each image that the cluster needs. */
  readonly kept?: readonly string[];
}

/** Removing many layers can take minutes. */
const IMAGES_MS = 600_000;

/** Every step must accept the filters before the first one removes anything. Throws InvalidArgument. */
export function checkPrune({ filters, volumes }: PruneRequest, nowMs: number): void {
  checkPruneFilters(filters, nowMs);
  if (volumes && filters.some(({ key }) => key === "until"))
    throw invalid('The "until" filter is not supported with "--volumes"');
}

/** The cache has no labels. */
export function prunesCache({ filters }: PruneRequest): boolean {
  return filters.every(({ key }) => key !== "label");
}

/** Leaves networks alone: they take no space, and a rollback may need one that no service uses now. */
export function pruneCluster(
  client: OperationClient,
  request: PruneRequest,
): Promise<readonly NodeResult<readonly Pruned[]>[]> {
  checkPrune(request, client.now());
  return onEachNode(client, (node) => Array.fromAsync(pruneNode(node, { ...request, networks: false })));
}

export async function* pruneNode(
  client: OperationClient,
  request: PruneRequest & { readonly networks: boolean },
): AsyncGenerator<Pruned, void, undefined> {
  const { all, filters } = request;
  checkPrune(request, client.now());
  const containers = await (await client.containers()).prune(filters);
  yield { what: "containers", lines: containers.ContainersDeleted ?? [], bytes: containers.SpaceReclaimed };
  if (request.networks) yield { what: "networks", lines: await (await client.networks()).prune(filters), bytes: 0 };
  if (request.volumes) yield* pruneVolumes(client, filters);
  const builds = await client.builds();
  const cache = prunesCache(request) ? await builds.cacheRecords() : [];
  yield await pruneImages(client, [...filters, { key: "dangling", values: [String(!all)] }]);
  if (cache.length === 0) return;
  const lines = (await builds.pruneCache({ all, filters, keepBytes: undefined })).CachesDeleted ?? [];
  const gone = new Set(lines);
  // Cache records shared with an image were already counted with that image.
  yield { what: "cache", lines, bytes: sum(cache.map(({ ID, Shared, Size }) => (gone.has(ID) && !Shared ? Size : 0))) };
}

export async function pruneImages(client: OperationClient, filters: readonly Filter[]): Promise<Pruned> {
  const request = pruneRequest(filters, client.now());
  const call = { signal: client.signal, timeoutMs: IMAGES_MS };
  const { deleted, kept, reclaimedBytes, untagged } = await (await client.local()).pruneImages(request, call);
  const lines = [...untagged.map((name) => `untagged: ${name}`), ...deleted.map((digest) => `deleted: ${digest}`)];
  return { what: "images", lines, bytes: reclaimedBytes, kept };
}

/** Reports what it removed even if it then fails. */
async function* pruneVolumes(client: OperationClient, filters: readonly Filter[]): AsyncGenerator<Pruned> {
  const local = await client.local();
  const lines: string[] = [];
  let bytes = 0;
  try {
    for await (const each of local.pruneVolumes(PruneVolumesRequest.create({ filters }), { signal: client.signal })) {
      lines.push(each.name);
      bytes += each.sizeBytes;
    }
  } finally {
    yield { what: "volumes", lines, bytes };
  }
}
