// What this machine runs containers with, cluster or not: the runtime, the images, the network and the executor over them.

import { existsSync } from "node:fs";
import { statfs } from "node:fs/promises";
import { hostname } from "node:os";
import { join } from "node:path";
import {
  type Builder,
  CacheRecords,
  CapsuleFolder,
  ClusterLogins,
  type ClusterNeedsOptions,
  ContainerEngine,
  ContainerExecutor,
  ContainerFiles,
  type DetailedSample,
  Direct,
  EndedRuns,
  EventBus,
  EventFiles,
  ImageLookup,
  ImagePeers,
  ImageProvider,
  ImageStore,
  LocalVolumes,
  VolumeReporter,
  LogShipper,
  MachineNetworks,
  Macvlans,
  Mesh,
  NamesPart,
  Overlay,
  NodeNetwork,
  NodeNetworks,
  RedisArchive,
  RegistryClient,
  type Sampler,
  Transfers,
  architecture,
  VirtualAddresses,
  clusterNeeds,
  createCompose,
  createSampler,
  describeNode,
  machineServers,
  offerEvent,
  openBuilder,
  registryOrigin,
  samplePorts,
} from "../../agent/index.ts";
import type { LookupFacts } from "../../manager/index.ts";
import { parseImageReference } from "../../proto/model/image-reference.ts";
import { openContainerRuntime } from "../../native/index.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { errorText, isSwarmError } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { Random } from "../../proto/base/random.ts";
import type { NodeDescription } from "../../proto/gen/objects.ts";
import type { RegistryLogin } from "../../proto/gen/specs.ts";
import type { OwnPort } from "../../proto/model/own-ports.ts";
import { VERSION } from "../version.ts";
import { loginFor } from "../credentials/credentials.ts";
import { Fullness } from "./fullness.ts";
import type { DaemonOptions } from "./options.ts";
import { registryOptions } from "./registry-settings.ts";

/** Of the way between nodes, where the cluster does not say more. */
const ETHERNET_MTU = 1_500;

/** It may ask whatever keeps the passwords of its machine. */
const CREDENTIAL_HELPER_MS = 10_000;

export interface Surroundings {
  readonly options: DaemonOptions;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export interface Machine {
  readonly images: ImageStore;
  readonly lookup: ImageLookup;
  readonly transfers: Transfers;
  readonly registries: RegistryClient;
  /** How images go from node to node. */
  readonly peers: ImagePeers;
  /** To registries, as the cluster's managers give them. */
  readonly logins: ClusterLogins;
  /** The cluster's Redis. */
  readonly archive: RedisArchive;
  readonly volumes: LocalVolumes;
  readonly volumeReporter: VolumeReporter;
  /** Of tasks. */
  readonly network: NodeNetworks;
  /** Of people's containers. */
  readonly networks: MachineNetworks;
  readonly engine: ContainerEngine;
  readonly endedRuns: EndedRuns;
  readonly sampler: Sampler<DetailedSample>;
  readonly files: ContainerFiles;
  readonly builder: () => Promise<Builder>;
  readonly hasBuildCache: () => boolean;
  readonly endBuilds: () => Promise<void>;
  readonly executor: ContainerExecutor;
  readonly describe: () => Promise<NodeDescription>;
}

export async function openMachine(
  surroundings: Surroundings &
    Required<Pick<ClusterNeedsOptions, "askSoleManager">> & {
      /** Undefined on a node that is not a manager. */
      readonly lookupFacts: () => LookupFacts | undefined;
    },
  signal: AbortSignal,
): Promise<Machine> {
  const { options, clock, random, logger } = surroundings;
  const { stateDir, runDir, cgroupParent } = options;
  const archive = RedisArchive.open({
    path: join(stateDir, "agent", "redis.json"),
    clock,
    random,
    logger: logger.child("redis"),
  });
  const nodeHostname = hostname();
  const describe = async (): Promise<NodeDescription> =>
    describeNode({
      hostname: nodeHostname,
      engineVersion: VERSION,
      engineLabels: options.labels,
      genericResources: options.genericResources,
      dataPath: await network.dataPath(),
      diskNearlyFull: await fullness.look(),
    });
  const apiPorts = options.api.ports.map(({ port }): OwnPort => ({
    port,
    protocol: "tcp",
    use: "Docker's API is served there",
  }));
  if (options.metricsAddr !== undefined)
    apiPorts.push({ port: options.metricsAddr.port, protocol: "tcp", use: "metrics are served there", yields: true });
  const networkOptions = { dir: join(stateDir, "network"), clock, logger: logger.child("network") };
  const bridge = new NodeNetwork(networkOptions);
  const network: NodeNetworks = new NodeNetworks({
    ...networkOptions,
    bridge,
    parts: ({ id, dataPathAddr, dataPathPort }) => {
      const { worker } = bridge;
      const dataPath = { addr: dataPathAddr, port: dataPathPort, mtu: ETHERNET_MTU };
      const services = new VirtualAddresses({ worker, nodeId: id });
      const lead: VirtualAddresses["lead"] = (containerId, addresses) => services.lead(containerId, addresses);
      return [
        new Overlay({ dir: join(runDir, "netns"), worker, nodeId: id, dataPath }),
        new Direct({ worker, nodeId: id, dataPath }),
        new Macvlans({ worker }),
        services,
        new NamesPart({ ...networkOptions, nodeId: id, worker, random, machineServers, lead }),
        new Mesh({
          ...{ ...networkOptions, dir: join(runDir, "netns"), worker, nodeId: id, dataPath },
          counters: bridge.counters,
          ownPorts: [...network.ownPorts(options.imagePort), ...apiPorts],
        }),
      ];
    },
  });
  const networks = new MachineNetworks({
    ...{ ...networkOptions, bridge, node: network, random, machineServers },
    dir: join(stateDir, "networks"),
    runDir: join(runDir, "endpoints"),
    ownPorts: () => [...network.ownPorts(options.imagePort), ...apiPorts],
  });
  const buildOptions = { dir: join(stateDir, "build"), clock, random, logger: logger.child("build") };
  const records = new CacheRecords(buildOptions);
  // The store asks the executor which images are in use, and the executor asks the store for images.
  const images: ImageStore = new ImageStore({
    dir: join(stateDir, "images"),
    clock,
    random,
    logger: logger.child("images"),
    inUse: () => executor.imagesInUse(engine.imagesInUse()),
    onChange: () => peers.news.changed(),
    named: () => executor.imagesNamed(),
    needed: clusterNeeds({
      isMember: () => existsSync(join(stateDir, "node")),
      askSoleManager: surroundings.askSoleManager,
      askLeader: (held, until) => peers.news.needed(held, until),
      tasks: () => executor.taskImages(),
    }),
    registryOf: (repository) => registryOrigin({ registries, reference: parseImageReference(repository), loginsFor }),
    keptLayers: () => records.layers(),
    cleaning: options.imageCleaning,
  });
  const fullness = new Fullness(() => statfs(join(stateDir, "images")));
  const peers: ImagePeers = new ImagePeers({
    held: images,
    images: () => images.digests(),
    inventory: () => images.inventory(),
    tags: () => images.inventoryTags(),
    clock,
    logger: logger.child("images"),
  });
  const registryLogger = logger.child("registries");
  const registries: RegistryClient = new RegistryClient({
    ...(await registryOptions({ flags: options, environment: process.env }, registryLogger)),
    clock,
    random,
    logger: registryLogger,
  });
  const logins = new ClusterLogins(clock);
  const loginsFor = async (
    registry: string,
    until: AbortSignal,
    serviceId?: string,
  ): Promise<readonly RegistryLogin[]> => {
    const shared = await logins.loginsFor(registry, until, serviceId);
    const own = await ownLogins(registry, registryLogger, until);
    return [...shared, ...own];
  };
  const lookup = new ImageLookup({
    ...{ images, registries, clock, hostname: nodeHostname },
    findTag: (tag, until) => peers.news.findTag(tag, until),
    pinnedAs: (tag) => surroundings.lookupFacts()?.pinnedAs(tag) ?? [],
    loginsFor: async (registry, serviceId, until) => [
      ...(surroundings.lookupFacts()?.loginsFor(registry, serviceId) ?? []),
      ...(await ownLogins(registry, registryLogger, until)),
    ],
  });
  const transfers = new Transfers({ images, registries });
  const events = await EventBus.open(clock, new EventFiles({ dir: join(stateDir, "events"), logger }));
  events.copyTo((event) => offerEvent(archive, event, nodeHostname));
  const volumes = new LocalVolumes({
    dir: join(stateDir, "volumes"),
    clock,
    random,
    logger: logger.child("volumes"),
    onChange: ({ action, name }) =>
      events.publish({ type: "volume", action, id: name, attributes: { driver: "local" } }),
  });
  const endedRuns = new EndedRuns(clock);
  const parts = {
    onExit: (id: string): void => endedRuns.note(engine.find(id)),
    runtime: openContainerRuntime({ clock }),
    images: new ImageProvider({ images, registries, peers, loginsFor, clock, logger: logger.child("images") }),
    volumes,
    runDir: join(runDir, "s"),
    cgroupParent,
    compose: createCompose({
      defaultUlimits: options.defaultUlimits,
      names: { dockerSocket: options.api.sockets[0], hostGateway: () => networks.hostGateway() },
    }),
    hostname: nodeHostname,
    clock,
    logger: logger.child("container"),
  };
  const engine: ContainerEngine = new ContainerEngine({
    ...parts,
    dir: join(stateDir, "engine"),
    network: networks,
    image: (ref) => images.resolve(ref),
    events,
    random,
    signal,
  });
  const spoolDir = join(stateDir, "agent", "unsent-logs");
  const shipper = new LogShipper({ archive, spoolDir, clock, random, signal, logger: logger.child("logs") });
  const executor: ContainerExecutor = new ContainerExecutor({
    ...parts,
    archive,
    shipper,
    engine,
    network,
    dir: join(stateDir, "containers"),
    capsules: new CapsuleFolder({ dir: join(stateDir, "capsules"), clock, logger: logger.child("capsules") }),
    node: { hostname: nodeHostname, platform: { architecture: architecture(), os: "linux" } },
    describe,
    isDiskNearlyFull: () => fullness.look(),
  });
  await records.open();
  await images.open(signal);
  await volumes.open();
  await networks.open(signal);
  await engine.open();
  await shipper.open();
  const files = new ContainerFiles({ dir: join(stateDir, "copies"), images, clock });
  // Not awaited: a silent file server must not keep the daemon from starting.
  for (const work of [files.recover((id) => engine.find(id), signal), volumes.unmountUnused(signal)])
    work.catch((error: unknown) => {
      if (!signal.aborted) logger.warn("cannot clean up after an interrupted copy", { error: errorText(error) });
    });
  const builds = openBuilder({
    ...{ ...buildOptions, records, images, engine, registries, loginsFor },
    runDir: join(runDir, "build"),
    cacheBytes: options.buildCacheBytes,
    machine: { architecture: architecture(), os: "linux", variant: "" },
  });
  return {
    ...builds,
    hasBuildCache: () => records.all().length > 0,
    endedRuns,
    sampler: createSampler({
      keepsFilesOpen: options.metricsAddr !== undefined,
      engine,
      stateDir,
      ports: (until) => samplePorts({ counters: bridge.counters, engine }, until),
      clock,
    }),
    files,
    images,
    logins,
    archive,
    peers,
    lookup,
    transfers,
    registries,
    volumes,
    volumeReporter: new VolumeReporter({ volumes, clock, logger: logger.child("volumes") }),
    network,
    networks,
    engine,
    executor,
    describe,
  };
}

/** What root of this machine has logged in with. */
async function ownLogins(registry: string, logger: Logger, signal: AbortSignal): Promise<readonly RegistryLogin[]> {
  try {
    const login = await loginFor(registry, { env: process.env, signal, helperMs: CREDENTIAL_HELPER_MS });
    return login === undefined ? [] : [login];
  } catch (error) {
    signal.throwIfAborted();
    if (!isSwarmError(error)) throw error;
    // Much can be had without a login.
    logger.warn("images are pulled without this machine's own login", { registry, reason: error.message });
    return [];
  }
}
