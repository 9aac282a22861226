// The Local service's handlers for this node's volumes.

import { hostname } from "node:os";
import { invalid } from "../../proto/base/errors.ts";
import {
  ListVolumesResponse,
  type LocalService,
  RemoveVolumeRequest_Scope as Scope,
  Volume,
} from "../../proto/gen/local.ts";
import { Remover } from "../../proto/gen/trashed-volumes.ts";
import { compileFilters } from "../../proto/model/filters.ts";
import { labelFilters } from "../../proto/model/prune-filters.ts";
import { userAuthor } from "../../proto/model/users/user.ts";
import { selectVolumes } from "../../proto/model/volume/filters.ts";
import { VOLUME_DRIVER } from "../../proto/model/volume/volume.ts";
import type { Caller } from "../../proto/rpc/caller.ts";
import type { Handlers } from "../../proto/rpc/methods.ts";
import { paginate } from "../../proto/rpc/pages.ts";
import { isExternal } from "./backends.ts";
import { isSpare } from "./copy-rules.ts";
import type { LocalVolumes, Volume as FoundVolume } from "./local.ts";
import { checkOnlyCopy, checkPluginVolumeUnneeded, notOnThisNode } from "./only-copy.ts";
import type { PluginVolume } from "./plugins/plugins.ts";
import { type ClusterLink, pruneUnneeded } from "./prune.ts";
import { isAnonymous } from "./record.ts";

export type VolumeHandlers = Pick<
  Handlers<typeof LocalService>,
  | "createVolume"
  | "listVolumes"
  | "inspectVolume"
  | "removeVolume"
  | "pruneVolumes"
  | "listVolumeSnapshots"
  | "removeVolumeSnapshot"
>;

const LABELS_MAX = 64;
const LABEL_LENGTH_MAX = 4_096;

const PRUNE_FILTERS = labelFilters<FoundVolume>(({ labels }) => labels);

/** `clusterOf` returns undefined while this node is not in a cluster. */
export function createVolumeHandlers(volumes: LocalVolumes, clusterOf: () => ClusterLink | undefined): VolumeHandlers {
  /** Report now, so that the next command on any node sees the homes released, and the trash. */
  const reportRemovals = async (trashBefore: unknown, signal: AbortSignal): Promise<void> => {
    const removals = volumes.removals();
    if (removals.length > 0 || volumes.trash.list() !== trashBefore)
      await (clusterOf()?.flush(signal) ?? volumes.acknowledge(removals, signal));
  };
  const { plugins } = volumes;
  const message = (volume: FoundVolume): Volume =>
    volume.driver === undefined
      ? volumeMessage(volume)
      : { ...volumeMessage(volume), scope: plugins?.scopeOf(volume.driver) ?? "" };
  /** A plugin's volume that this node has not used. */
  const unused = ({ driver, name }: PluginVolume): Volume =>
    Volume.create({ name, driver, scope: plugins?.scopeOf(driver) ?? "" });
  const ownerOfUnused = async (name: string, signal: AbortSignal): Promise<string | undefined> =>
    volumes.optionsOf(name) === undefined ? plugins?.ownerOf(name, signal) : undefined;
  return {
    createVolume: async (request, { signal }) => {
      checkLabels(request.labels);
      const volume = await volumes.create(request, signal);
      const cluster = clusterOf();
      // Report now, because shared volumes affect the placement of a service that is created next.
      if (cluster?.isConnected === true && isExternal(volume)) await cluster.flush(signal);
      return { volume: message(volume) };
    },
    listVolumes: async function* ({ filters }, { signal }) {
      const all = [...((await plugins?.list(signal)) ?? []).map(unused), ...volumes.list().map(message)];
      const distinct = [...new Map(all.map((volume) => [volume.name, volume])).values()];
      const found = selectVolumes(
        distinct.sort((a, b) => (a.name < b.name ? -1 : 1)),
        filters,
      );
      for (const page of paginate(found, Volume)) yield ListVolumesResponse.create({ volumes: page });
    },
    inspectVolume: async ({ name }, { signal }) => {
      const driver = await ownerOfUnused(name, signal);
      return { volume: driver === undefined ? message(volumes.get(name)) : unused({ name, driver }) };
    },
    removeVolume: async ({ name, scope = Scope.ONLY_COPY }, { caller, signal }) => {
      const driver = await ownerOfUnused(name, signal);
      const cluster = clusterOf();
      const own = volumes.list().find((volume) => volume.name === name);
      const plugin = driver ?? own?.driver;
      if (plugin !== undefined && scope === Scope.THIS_NODE) throw notOnThisNode({ name, driver: plugin });
      if (cluster !== undefined && scope !== Scope.THIS_NODE) {
        if (plugin !== undefined) await checkPluginVolumeUnneeded(cluster, { name, driver: plugin }, signal);
        else if (scope === Scope.ONLY_COPY) await checkOnlyCopy({ cluster, volumes }, name, signal);
      }
      if (driver !== undefined) await volumes.create({ name, driver, labels: {}, options: {} }, signal);
      const superseded = own !== undefined && isSpare(own) ? await cluster?.superseded([name], signal) : undefined;
      const trash = volumes.trash.list();
      await volumes.remove(name, signal, { remover: removerOf(caller), hasSuccessor: superseded?.length === 1 });
      await reportRemovals(trash, signal);
      return {};
    },
    listVolumeSnapshots: async ({ name }, { signal }) => {
      const { listVolumeSnapshots } = await import("./btrfs/listing.ts");
      return { snapshots: await listVolumeSnapshots(await volumes.sized(), name, signal) };
    },
    removeVolumeSnapshot: async (request, { caller, signal }) => {
      const { removeVolumeSnapshot } = await import("./btrfs/listing.ts");
      const trash = volumes.trash.list();
      await removeVolumeSnapshot(await volumes.sized(), { ...request, remover: removerOf(caller) }, signal);
      await reportRemovals(trash, signal);
      return {};
    },
    pruneVolumes: async function* ({ all, filters }, { caller, signal }) {
      const fits = compileFilters(filters, PRUNE_FILTERS);
      const isWanted = (volume: FoundVolume): boolean => (all || isAnonymous(volume)) && fits(volume);
      const cluster = clusterOf();
      const [remover, trash] = [removerOf(caller), volumes.trash.list()];
      yield* cluster === undefined
        ? volumes.prune(isWanted, signal, () => ({ remover }))
        : pruneUnneeded({ cluster, volumes, remover }, isWanted, signal);
      await reportRemovals(trash, signal);
    },
  };
}

/** Converts a volume to its protobuf message. */
export function volumeMessage(volume: FoundVolume): Volume {
  const { containers, createdAtMs, driver = VOLUME_DRIVER, labels, mountpoint, name, options } = volume;
  return { name, driver, labels, options, createdAtMs, mountpoint, containers, scope: "" };
}

/** A deployer's removals go through the leader, and arrive as jobs. */
function removerOf(caller: Caller): Remover {
  const local = caller.kind === "local" ? caller.user : undefined;
  return Remover.create({
    author: caller.kind === "user" ? userAuthor(caller.name) : `${local ?? "root"} on ${hostname()}`,
  });
}

function checkLabels(labels: Readonly<Record<string, string>>): void {
  const entries = Object.entries(labels);
  if (entries.length <= LABELS_MAX && entries.every(([key, value]) => key.length + value.length <= LABEL_LENGTH_MAX))
    return;
  throw invalid(`a volume can have at most ${LABELS_MAX} labels of up to ${LABEL_LENGTH_MAX} characters each`);
}
