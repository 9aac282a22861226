// Removes unused volumes, for `volume prune`.

import { plural } from "../../../proto/base/text.ts";
import { PruneVolumesRequest } from "../../../proto/gen/local.ts";
import { takeBoolean } from "../../../proto/model/filters.ts";
import { type Context, inform, print } from "../context.ts";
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
  let trashed = 0;
  for await (const removed of local.pruneVolumes(volumePruneRequest(options), { signal: context.signal })) {
    print(context, isFirst ? `Deleted Volumes:\n${removed.name}` : removed.name);
    isFirst = false;
    sizeBytes += removed.sizeBytes;
    if (removed.isTrashed === true) trashed += 1;
  }
  if (!isFirst) print(context, "");
  if (trashed > 0)
    inform(
      context,
      `${trashed} ${plural(trashed, "volume is", "volumes are")} in the trash, which still takes the space: see "tsswarm trash ls"`,
    );
  return sizeBytes;
}
