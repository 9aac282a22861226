// Removes unused volumes, for `volume prune`.

import { PruneVolumesRequest } from "../../../proto/gen/local.ts";
import { takeBoolean } from "../../../proto/model/filters.ts";
import { type Context, print } from "../context.ts";
import { type PruneOptions, filtersOf } from "../options.ts";

/** `--all` is short for `--filter all=true`. Throws InvalidArgument. */
export function volumePruneRequest({ all, filter = [] }: PruneOptions): PruneVolumesRequest {
  const { isOn = false, others } = takeBoolean(filtersOf(all === true ? [...filter, "all=true"] : filter), "all");
  return PruneVolumesRequest.create({ all: isOn, filters: others });
}

/** Prints the removed names and returns the number of bytes reclaimed. */
export async function removeUnusedVolumes(context: Context, options: PruneOptions): Promise<number> {
  const local = await context.local();
  let sizeBytes = 0;
  let isFirst = true;
  for await (const removed of local.pruneVolumes(volumePruneRequest(options), { signal: context.signal })) {
    print(context, isFirst ? `Deleted Volumes:\n${removed.name}` : removed.name);
    isFirst = false;
    sizeBytes += removed.sizeBytes;
  }
  if (!isFirst) print(context, "");
  return sizeBytes;
}
