// Creates what runs tasks and standalone containers from the node's images, volumes and networks.

import { join } from "node:path";
import {
  AppArmor,
  NO_MEMORY_CONTROLLER,
  defaultPidsLimit,
  missingLimits,
  type SizeLimits,
  openCgroups,
  openContainerRuntime,
  volumeEngines,
} from "../../native/index.ts";
import { HOST_ARCHITECTURE } from "../../proto/base/host-architecture.ts";
import type { NodeDescription } from "../../proto/gen/objects.ts";
import { containerIdOf } from "../../proto/base/container-id.ts";
import { type WarningText, asWarning } from "../../proto/base/warning.ts";
import type { RedisSink } from "../redis/sink.ts";
import { ContainerProfiles } from "../container/apparmor.ts";
import { readCdiCatalog } from "../container/cdi/catalog.ts";
import type { ContainerLogs } from "../container/logs/logs.ts";
import { createPreparer } from "../container/prepare.ts";
import type { openUserNamespaces } from "../container/userns/node.ts";
import { describeNode } from "../describe.ts";
import { ContainerEngine } from "../engine/engine.ts";
import type { EventBus } from "../engine/events.ts";
import { ExitedRuns } from "../stats/exited-runs.ts";
import { samplePorts } from "../stats/port-sample.ts";
import { createSampler } from "../stats/sampler.ts";
import type { DetailedSample, Sampler } from "../stats/types.ts";
import { PortProbe } from "../network/routed-ports/probe.ts";
import { CapsuleStore } from "../task/capsule-store.ts";
import { ContainerExecutor } from "../task/executor.ts";
import { LogShipper } from "../task/shipping/shipper.ts";
import type { ImageComponents } from "./images.ts";
import type { NetworkComponents } from "./networks.ts";
import type { SubsystemOptions } from "./options.ts";
import type { VolumeComponents } from "./volumes.ts";
import { declaredVolumes } from "../../proto/model/image/volumes.ts";
import { NetworkGuard } from "../container/guard/guard.ts";
import { guardedLocalNetworks, reportBlockedMetadata } from "./guard.ts";

export interface ContainerComponents {
  /** Set if this node cannot enforce memory limits. */
  readonly memoryWarning: WarningText | undefined;
  /** The names of the CDI devices that this node has now. */
  readonly cdiDevices: () => Promise<readonly string[]>;
  readonly apparmor: ContainerProfiles;
  readonly engine: ContainerEngine;
  readonly guard: NetworkGuard;
  readonly endedRuns: ExitedRuns;
  readonly sampler: Sampler<DetailedSample>;
  readonly executor: ContainerExecutor;
  readonly describe: () => Promise<NodeDescription>;
  readonly shipper: LogShipper;
}

interface Resources extends ImageComponents, NetworkComponents, VolumeComponents {
  readonly userns: Awaited<ReturnType<typeof openUserNamespaces>>;
  readonly sizeLimits: SizeLimits;
  readonly redis: RedisSink;
  readonly logs: ContainerLogs;
  readonly events: EventBus;
}

export function createContainers(options: SubsystemOptions, resources: Resources): ContainerComponents {
  const { cgroupParent, clock, isDiskNearlyFull, logger, random, runDir, signal, stateDir } = options;
  const { bridge, clusterNetworks, events, images, localNetworks, logs, redis, traffic, userns, volumes } = resources;
  const describe = async (): Promise<NodeDescription> =>
    describeNode({
      hostname: options.hostname,
      engineVersion: options.version,
      engineLabels: options.labels,
      genericResources: options.genericResources,
      dataPath: await clusterNetworks.dataPath(),
      tunnel: await clusterNetworks.tunnelSupport(),
      firewall: bridge.gate.firewall,
      diskNearlyFull: await isDiskNearlyFull(),
      userNamespaces: userns.obstacle === undefined,
      missingLimits: missingLimits(),
      defaultPids: defaultPidsLimit(),
      volumeSupport: { ...volumeEngines(), drivers: await resources.volumePlugins.drivers() },
    });
  const endedRuns = new ExitedRuns(clock);
  const cgroups = openCgroups();
  const memoryWarning = missingLimits().includes("memory")
    ? asWarning("no-memory-limits", NO_MEMORY_CONTROLLER)
    : undefined;
  if (memoryWarning !== undefined) logger.warn(memoryWarning);
  const apparmor = new ContainerProfiles(new AppArmor(), logger);
  const deps = {
    onExit: (id: string): void => endedRuns.note(engine.find(id)),
    runtime: openContainerRuntime({ clock, cgroups, storage: options.storage }),
    storage: options.storage,
    sizeLimits: resources.sizeLimits,
    defaultStorageOptions: options.defaultStorageOptions,
    images: resources.imageProvider,
    volumes,
    leases: resources.volumeLeases,
    logs,
    userns,
    runDir: join(runDir, "s"),
    cgroupParent,
    compose: createPreparer({
      apparmor,
      defaultUlimits: options.defaultUlimits,
      cdiSpecDirs: options.cdiSpecDirs,
      names: { dockerSocket: options.dockerSocket, hostGateway: () => localNetworks.hostGateway() },
    }),
    hostname: options.hostname,
    clock,
    logger: logger.child("container"),
  };
  const guard = new NetworkGuard({
    worker: bridge.worker,
    filter: bridge.metadata,
    clock,
    blocksInherited: options.blocksInheritedMetadata,
    onBlocked: (id) =>
      reportBlockedMetadata(
        { events, logger: deps.logger },
        engine
          .list()
          .find((each) => each.id === id)
          ?.view(),
      ),
  });
  const engine: ContainerEngine = new ContainerEngine({
    ...deps,
    dir: join(stateDir, "engine"),
    network: guardedLocalNetworks(guard, localNetworks),
    missingLimits,
    isCgroupV2: cgroups.version === "v2",
    image: (ref) => images.resolve(ref),
    events,
    random,
    signal,
  });
  const spoolDir = join(stateDir, "agent", "unsent-logs");
  const shipper = new LogShipper({ redis, spoolDir, clock, random, signal, logger: logger.child("logs") });
  const executor: ContainerExecutor = new ContainerExecutor({
    ...deps,
    redis,
    shipper,
    engine,
    volumesOfImage: (id) =>
      images.resolve(id).then(
        ({ config }) => declaredVolumes(config).paths,
        // The image of an exited task may be gone.
        () => [],
      ),
    untilPathsReported: (until) => resources.hostPathReporter.untilReported(until),
    network: guard.around(clusterNetworks, ({ containerId, network }) =>
      [bridge.reservedFor(containerId) ?? [], network.networks].flat().flatMap(({ addresses }) => addresses),
    ),
    portProbe: (id) =>
      new PortProbe({
        worker: bridge.worker,
        clock,
        network: () => clusterNetworks.taskNetworkState(containerIdOf(id)),
      }),
    dir: join(stateDir, "containers"),
    capsules: new CapsuleStore({ dir: join(stateDir, "capsules"), clock, logger: logger.child("capsules") }),
    node: { hostname: options.hostname, platform: { architecture: HOST_ARCHITECTURE, os: "linux" } },
    describe,
    isDiskNearlyFull,
  });
  const sampler = createSampler({
    keepsFilesOpen: options.keepsStatsFilesOpen,
    engine,
    stateDir,
    ports: (until) => samplePorts({ counters: bridge.counters, engine }, until),
    traffic,
    clock,
  });
  const cdiDevices = async (): Promise<string[]> =>
    [...(await readCdiCatalog(options.cdiSpecDirs)).devices.keys()].sort();
  return { engine, guard, executor, shipper, sampler, endedRuns, describe, memoryWarning, cdiDevices, apparmor };
}
