// Opens the components that run containers on this node, in a cluster or not, and connects the subsystems.

import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";
import { SizeLimits, type StorageDriver, fileSystemOf } from "../../native/index.ts";
import { seedImageOf } from "../../proto/model/image/mounted-images.ts";
import { errorText } from "../../proto/base/errors.ts";
import { HOST_ARCHITECTURE } from "../../proto/base/host-architecture.ts";
import type { StorageInfo } from "../../proto/gen/local.ts";
import type { AddressPool } from "../../proto/gen/specs.ts";
import { parseStorageOptions } from "../../proto/parse/storage-options.ts";
import { isImageMount } from "../container/image-mounts.ts";
import { testCommandRunner } from "../engine/test-command.ts";
import { refuseConnections } from "../network/refuse-connections.ts";
import { RedisSink } from "../redis/sink.ts";
import { CacheRecords } from "../builder/cache/records.ts";
import { openBuilder } from "../builder/open.ts";
import type { Builder } from "../builder/types.ts";
import { ContainerLogs } from "../container/logs/logs.ts";
import { openUserNamespaces } from "../container/userns/node.ts";
import { EventFiles } from "../engine/event-files.ts";
import { EventBus } from "../engine/events.ts";
import { ContainerFiles } from "../engine/files/files.ts";
import { offerEvent } from "../engine/redis-events.ts";
import { type ContainerComponents, createContainers } from "./containers.ts";
import { type ImageComponents, createImages } from "./images.ts";
import { type NetworkComponents, createNetworks } from "./networks.ts";
import type { AgentComponentsOptions } from "./options.ts";
import { type VolumeComponents, createVolumes, expireTrashOutsideCluster } from "./volumes.ts";

export interface AgentComponents extends ContainerComponents, ImageComponents, NetworkComponents, VolumeComponents {
  /** The sink for the cluster's Redis. */
  readonly redis: RedisSink;
  readonly logs: ContainerLogs;
  /** The configured pools of local networks. */
  readonly defaultAddressPools: readonly AddressPool[];
  readonly storage: StorageDriver;
  readonly storageInfo: StorageInfo;
  readonly files: ContainerFiles;
  readonly builder: () => Promise<Builder>;
  readonly hasBuildCache: () => boolean;
  readonly endBuilds: () => Promise<void>;
}

export async function openAgentComponents(
  given: AgentComponentsOptions,
  signal: AbortSignal,
): Promise<AgentComponents> {
  const { clock, defaultAddressPools, logger, random, runDir, stateDir, storage } = given;
  const isMember = (): boolean => existsSync(join(stateDir, "node"));
  const options = { ...given, hostname: hostname(), isMember, signal };
  const { sizeLimits, storageInfo } = await openSizeLimits(given, signal);
  const userns = await openUserNamespaces(options, signal);
  if (userns.obstacle !== undefined) logger.info(userns.obstacle);
  const redis = RedisSink.open({
    path: join(stateDir, "agent", "redis.json"),
    clock,
    random,
    logger: logger.child("redis"),
  });
  const logs = ContainerLogs.open({ stateDir, clock, random, signal, logger: logger.child("logs") });
  const networks = createNetworks(options);
  const events = await EventBus.open(clock, new EventFiles({ dir: join(stateDir, "events"), logger }));
  events.copyTo((event) => offerEvent(redis, event, options.hostname));
  const buildOptions = { dir: join(stateDir, "build"), clock, random, logger: logger.child("build") };
  const records = new CacheRecords(buildOptions);
  // Images and volumes ask the containers what is in use, and the containers are made from them.
  const imageParts: ImageComponents = createImages(options, {
    inUse: () => executor.imagesInUse(engine.imagesInUse()),
    named: () => executor.imagesNamed(),
    namedByContainers: () =>
      engine
        .list()
        .map((container) => container.view().config.container)
        .flatMap(({ image, mounts }) => [image, ...mounts.filter(isImageMount).map(({ source }) => source)]),
    keptLayers: () => records.layers(),
    onBuildsRemoved: async (removed) => (hasBuildCache() ? (await builds.builder()).forget(removed) : undefined),
  });
  const volumeParts: VolumeComponents = createVolumes(options, events, {
    containers: () => engine.list(),
    setRefusing: async ({ id, pid }, refuses) => {
      // Any other namespace may have programs that still run.
      if (refuses && networks.clusterNetworks.taskNetworkState(id)?.namespace !== "own") return false;
      await refuseConnections(networks.bridge.worker, pid, refuses);
      return true;
    },
    fetchSeed: async (seed, until) =>
      (await imageParts.imageProvider.provide(seedImageOf(seed), () => undefined, until)).layers,
    removeImages: (images, until) => imageParts.images.removeBuilt(images, until),
    runTestCommand: (...args) => testCommandRunner({ engine, images: imageParts.imageProvider, clock })(...args),
  });
  const resources = {
    ...networks,
    ...imageParts,
    ...volumeParts,
    userns,
    sizeLimits,
    storageInfo,
    redis,
    logs,
    events,
  };
  const containers = createContainers(options, resources);
  const { images, localNetworks, loginsFor, registries, volumes } = resources;
  const { engine, executor, shipper } = containers;
  await records.open();
  await images.open(signal);
  await volumes.open();
  void expireTrashOutsideCluster(volumes, options);
  await volumeParts.volumeLeases.open();
  await containers.guard.open([join(stateDir, "containers"), join(stateDir, "engine")], signal);
  await localNetworks.open(signal);
  await networks.bridge.firewalld.start(signal);
  await networks.bridge.gate.start(() => networks.clusterNetworks.descriptionChanged?.raise(), signal);
  await logs.recover([join(stateDir, "containers"), join(stateDir, "engine")]);
  await engine.open();
  await shipper.open();
  const files = new ContainerFiles({ dir: join(stateDir, "copies"), images, clock, storage });
  // Not awaited: an unresponsive file server must not keep the daemon from starting.
  for (const work of [files.recover((id) => engine.find(id), signal), volumes.unmountUnused(signal)])
    work.catch((error: unknown) => {
      if (!signal.aborted) logger.warn("cannot clean up after an interrupted copy", { error: errorText(error) });
    });
  const builds = openBuilder({
    ...buildOptions,
    records,
    storage,
    images,
    engine,
    registries,
    loginsFor,
    runDir: join(runDir, "build"),
    cgroupParent: options.cgroupParent,
    callLeader: resources.peers.tracker.callLeader,
    cacheBytes: options.buildCacheBytes,
    hostPlatform: { architecture: HOST_ARCHITECTURE, os: "linux", variant: "" },
  });
  const hasBuildCache = (): boolean => records.all().length > 0;
  return { ...resources, ...containers, ...builds, files, hasBuildCache, defaultAddressPools, storage };
}

/** Throws if the node cannot enforce its default limit. */
async function openSizeLimits(
  {
    clock,
    defaultStorageOptions,
    logger,
    stateDir,
    storage: { name: driver },
    storageReason: reason,
  }: AgentComponentsOptions,
  signal: AbortSignal,
): Promise<{ readonly sizeLimits: SizeLimits; readonly storageInfo: StorageInfo }> {
  const sizeLimits = new SizeLimits({ driver, stateDir, clock });
  const defaultSizeBytes = parseStorageOptions(defaultStorageOptions);
  if (defaultSizeBytes > 0) await sizeLimits.require(signal);
  void sizeLimits.sweep(logger, signal);
  return { sizeLimits, storageInfo: { driver, reason, fileSystem: await fileSystemOf(stateDir), defaultSizeBytes } };
}
