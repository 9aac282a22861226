// The volume calls of the Local service, over the volumes of this machine. Whoever serves Local adds these to its handlers.

import { SwarmError } from "../../proto/base/errors.ts";
import { ListVolumesResponse, type LocalService, Volume } from "../../proto/gen/local.ts";
import { compileFilters } from "../../proto/model/filters.ts";
import { labelFilters } from "../../proto/model/prune-filters.ts";
import { selectVolumes } from "../../proto/model/volume-filters.ts";
import { VOLUME_DRIVER } from "../../proto/model/volume.ts";
import type { Handlers } from "../../proto/rpc/methods.ts";
import { pagesOf } from "../../proto/rpc/pages.ts";
import { ANONYMOUS_LABEL, type LocalVolumes, type Volume as FoundVolume } from "./local.ts";

export type VolumeHandlers = Pick<
  Handlers<typeof LocalService>,
  "createVolume" | "listVolumes" | "inspectVolume" | "removeVolume" | "pruneVolumes"
>;

const LABELS_MAX = 64;
const LABEL_LENGTH_MAX = 4_096;

const PRUNE_FILTERS = labelFilters<FoundVolume>(({ labels }) => labels);

export function createVolumeDoor(volumes: LocalVolumes): VolumeHandlers {
  return {
    createVolume: async (request, { signal }) => {
      checkLabels(request.labels);
      return { volume: volumeMessage(await volumes.create(request, signal)) };
    },
    // eslint-disable-next-line @typescript-eslint/require-await -- a stream of what is at hand
    listVolumes: async function* ({ filters }) {
      const found = selectVolumes(volumes.list(), filters);
      for (const page of pagesOf(found.map(volumeMessage), Volume)) yield ListVolumesResponse.create({ volumes: page });
    },
    inspectVolume: ({ name }) => Promise.try(() => ({ volume: volumeMessage(volumes.get(name)) })),
    removeVolume: async ({ name }, { signal }) => {
      await volumes.remove(name, signal);
      return {};
    },
    pruneVolumes: async function* ({ all, filters }, { signal }) {
      const fits = compileFilters(filters, PRUNE_FILTERS);
      yield* volumes.prune((volume) => (all || Object.hasOwn(volume.labels, ANONYMOUS_LABEL)) && fits(volume), signal);
    },
  };
}

/** A volume as calls tell of it. */
export function volumeMessage({ containers, createdAtMs, labels, mountpoint, name, options }: FoundVolume): Volume {
  return { name, driver: VOLUME_DRIVER, labels, options, createdAtMs, mountpoint, containers };
}

function checkLabels(labels: Readonly<Record<string, string>>): void {
  const entries = Object.entries(labels);
  if (entries.length <= LABELS_MAX && entries.every(([key, value]) => key.length + value.length <= LABEL_LENGTH_MAX))
    return;
  throw new SwarmError(
    "InvalidArgument",
    `a volume may have ${LABELS_MAX} labels of ${LABEL_LENGTH_MAX} characters each at most`,
  );
}
