// The Local service's handlers for this node's volumes.

import { SwarmError } from "../../proto/base/errors.ts";
import { ListVolumesResponse, type LocalService, type PruneVolumesResponse, Volume } from "../../proto/gen/local.ts";
import { compileFilters } from "../../proto/model/filters.ts";
import { labelFilters } from "../../proto/model/prune-filters.ts";
import { selectVolumes } from "../../proto/model/volume/filters.ts";
import { VOLUME_DRIVER } from "../../proto/model/volume/volume.ts";
import type { Handlers } from "../../proto/rpc/methods.ts";
import { paginate } from "../../proto/rpc/pages.ts";
import type { LocalVolumes, Volume as FoundVolume } from "./local.ts";
import { type ClusterLink, pruneUnneeded } from "./prune.ts";
import { isAnonymous } from "./record.ts";

export type VolumeHandlers = Pick<
  Handlers<typeof LocalService>,
  "createVolume" | "listVolumes" | "inspectVolume" | "removeVolume" | "pruneVolumes"
>;

const LABELS_MAX = 64;
const LABEL_LENGTH_MAX = 4_096;

const PRUNE_FILTERS = labelFilters<FoundVolume>(({ labels }) => labels);

/** `clusterOf` returns undefined while this node is not in a cluster. */
export function createVolumeHandlers(volumes: LocalVolumes, clusterOf: () => ClusterLink | undefined): VolumeHandlers {
  /** Report now, so that the next command on any node sees the homes released. */
  const reportRemovals = async (signal: AbortSignal): Promise<void> => {
    const removals = volumes.removals();
    if (removals.length > 0) await (clusterOf()?.flush(signal) ?? volumes.acknowledge(removals, signal));
  };
  return {
    createVolume: async (request, { signal }) => {
      checkLabels(request.labels);
      const volume = await volumes.create(request, signal);
      const cluster = clusterOf();
      // Report now, because shared volumes affect the placement of a service that is created next.
      if (cluster?.isConnected === true && "device" in volume.options) await cluster.flush(signal);
      return { volume: volumeMessage(volume) };
    },
    // eslint-disable-next-line @typescript-eslint/require-await -- a stream of what is at hand
    listVolumes: async function* ({ filters }) {
      const found = selectVolumes(volumes.list(), filters);
      for (const page of paginate(found.map(volumeMessage), Volume))
        yield ListVolumesResponse.create({ volumes: page });
    },
    inspectVolume: ({ name }) => Promise.try(() => ({ volume: volumeMessage(volumes.get(name)) })),
    removeVolume: async ({ name }, { signal }) => {
      await volumes.remove(name, signal);
      await reportRemovals(signal);
      return {};
    },
    pruneVolumes: async function* ({ all, filters, withWarnings }, { signal }) {
      const fits = compileFilters(filters, PRUNE_FILTERS);
      const isWanted = (volume: FoundVolume): boolean => (all || isAnonymous(volume)) && fits(volume);
      const cluster = clusterOf();
      const pruned: AsyncIterable<PruneVolumesResponse> =
        cluster === undefined ? volumes.prune(isWanted, signal) : pruneUnneeded({ cluster, volumes }, isWanted, signal);
      for await (const each of pruned) if (each.warning === undefined || withWarnings) yield each;
      await reportRemovals(signal);
    },
  };
}

/** Converts a volume to its protobuf message. */
export function volumeMessage({ containers, createdAtMs, labels, mountpoint, name, options }: FoundVolume): Volume {
  return { name, driver: VOLUME_DRIVER, labels, options, createdAtMs, mountpoint, containers };
}

function checkLabels(labels: Readonly<Record<string, string>>): void {
  const entries = Object.entries(labels);
  if (entries.length <= LABELS_MAX && entries.every(([key, value]) => key.length + value.length <= LABEL_LENGTH_MAX))
    return;
  throw new SwarmError(
    "InvalidArgument",
    `a volume can have at most ${LABELS_MAX} labels of up to ${LABEL_LENGTH_MAX} characters each`,
  );
}
