// Creates a standalone container: its name, configuration, volumes and record. No kernel resources exist until it is
// started.

import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { prepareWritable, removeStored } from "../../../native/index.ts";
import { wrapDiskFullError } from "../../../proto/base/disk-full.ts";
import { syncDirectory } from "../../../proto/base/durable.ts";
import { exhausted, invalid } from "../../../proto/base/errors.ts";
import { StoredState } from "../../../proto/gen/containers.ts";
import type { Mount } from "../../../proto/gen/specs.ts";
import { withMappedBinds } from "../../../proto/model/volume/docker-paths.ts";
import { isPlugin } from "../../../proto/model/volume/drivers.ts";
import { parseStorageOptions } from "../../../proto/parse/storage-options.ts";
import { withDockerPaths } from "../../container/docker-paths.ts";
import { checkBindSource } from "../../container/prepare.ts";
import { bindsDockerSocket } from "../../container/node-names.ts";
import type { ContainerImage } from "../../container/deps.ts";
import { specMounts } from "../../container/spec/mounts.ts";
import { checkUserNamespace } from "../../container/userns/conflicts.ts";
import { idMapFor } from "../../container/userns/node.ts";
import { namedMounts, withVolumes } from "../../container/volumes.ts";
import { checkNoFailover, checkSameOptions } from "../../volume/request.ts";
import { checkConfig, checkEnforced, peerOf, normalizeConfig, withImage } from "../config.ts";
import { checkName } from "../container-index.ts";
import { type EngineDeps, longId } from "../deps.ts";
import type { ContainerView, CreateRequest, EngineContainer, NormalizedConfig } from "../types.ts";
import { countImages, withImageIds } from "./images.ts";
import { registerContainer } from "./register.ts";
import { withInitialNetworks } from "./networks.ts";
import { type Stored, isPersistent, writeStored } from "./records.ts";
import { releaseVolumes, retainVolumes, withMountsFrom } from "./volumes.ts";

const CONTAINERS_MAX = 100_000;

export async function createStandalone(
  deps: EngineDeps,
  request: CreateRequest,
  signal: AbortSignal,
): Promise<EngineContainer> {
  const { clock, directory, random } = deps;
  if (directory.size >= CONTAINERS_MAX)
    throw exhausted(
      `this node has reached the limit of ${CONTAINERS_MAX} containers; remove some with "tsswarm container prune"`,
    );
  // Watchtower and similar programs recreate a container from its settings, while the service replaces the task too.
  if (request.config.container?.labels["com.docker.swarm.task.id"] !== undefined)
    throw invalid(
      'the label com.docker.swarm.task.id is reserved, because a copy of a task would share its data: update the service with "tsswarm up" or "service update"',
    );
  const image = await deps.image(request.config.container?.image ?? "");
  const own = withMappedBinds(normalizeConfig(request.config).container);
  for (const mount of own) checkVolumeOptions(deps, mount);
  const mounts = await withImageIds(deps, withMountsFrom(deps, own, request.volumesFrom ?? []));
  const id = longId(random);
  const requested: Stored = {
    id,
    name: request.name === "" ? directory.freeName(random) : checkName(request.name),
    createdAtMs: clock.now(),
    imageId: image.id,
    config: configOf(deps, { id, image, mounts, request }),
    isOfBuild: request.owner === "build",
    networkNames: {},
    idMap: idMapFor(request.config.container?.usernsMode ?? "", deps.userns),
  };
  checkConfig(requested.config);
  if (request.isPlaced !== true) checkEnforced({ after: requested.config }, deps);
  checkNamespaces(deps, requested);
  directory.claimName(requested);
  countImages(deps, requested, 1);
  try {
    if (parseStorageOptions(requested.config.options.storageOptions) > 0) await deps.sizeLimits?.require(signal);
    const stored = await withInitialNetworks(deps, requested);
    await prepareMounts(deps, { stored, image }, signal);
    await createDirectory(deps, { stored, image }, signal);
    registerContainer(deps, { stored, state: StoredState.create() }, image.config.config ?? {}).kept.live.publish(
      "create",
    );
    return directory.find(id);
  } catch (error) {
    directory.releaseName(requested);
    countImages(deps, requested, -1);
    await removeStored(deps.storage, join(deps.dir, id));
    await releaseVolumes(deps, requested, { remove: true });
    throw wrapDiskFullError(error, deps.dir);
  }
}

/** An existing volume keeps its options, so the container would write to other storage than it asks for. */
function checkVolumeOptions({ volumes }: EngineDeps, { source: name, volumeDriver, volumeOptions }: Mount): void {
  checkNoFailover({ driver: volumeDriver, options: volumeOptions });
  const options = volumes.optionsOf(name);
  // A plugin may have its options from another node.
  if (options !== undefined && !isPlugin(volumes.driverOf(name) ?? ""))
    checkSameOptions({ name, options }, volumeOptions);
}

function configOf(
  deps: EngineDeps,
  {
    id,
    image,
    mounts: requested,
    request,
  }: {
    readonly id: string;
    readonly image: ContainerImage;
    readonly mounts: readonly Mount[];
    readonly request: CreateRequest;
  },
): NormalizedConfig {
  const config = normalizeConfig(request.config);
  // A build's environment may contain secrets.
  const imageConfig = request.owner === "build" ? {} : (image.config.config ?? {});
  const byId = (mode: string): string => {
    const ref = peerOf(mode);
    return ref === undefined ? mode : `container:${deps.directory.find(ref).id}`;
  };
  const mounts = namedMounts(id, requested, imageConfig);
  const hostname = config.container.hostname || (sharedHostname(deps, config) ?? id.slice(0, 12));
  const hasDefault = request.owner !== "build" && Object.keys(config.options.storageOptions).length === 0;
  const storageOptions = hasDefault ? (deps.defaultStorageOptions ?? {}) : config.options.storageOptions;
  return {
    ...config,
    container: {
      ...withImage(config.container, imageConfig),
      mounts,
      hostname,
      allowMetadata: config.container.allowMetadata === true,
    },
    networkMode: byId(config.networkMode || "bridge"),
    options: { ...config.options, storageOptions, pid: byId(config.options.pid), ipc: byId(config.options.ipc) },
  };
}

/** The start checks this again, but by then the user would have a container that can never run. */
function checkNamespaces({ directory }: EngineDeps, { config, idMap, isOfBuild }: Stored): void {
  const { container: spec, networkMode, options } = config;
  const peer = (mode: string): ContainerView | undefined => {
    const ref = peerOf(mode);
    return ref === undefined ? undefined : directory.find(ref).view();
  };
  const joins = { network: peer(networkMode), pid: peer(options.pid), ipc: peer(options.ipc) };
  checkUserNamespace({ idMap, joins, options, spec }, { onHostNetwork: networkMode === "host" && !isOfBuild });
}

function sharedHostname(
  { directory, hostname }: EngineDeps,
  { networkMode, options }: NormalizedConfig,
): string | undefined {
  if (networkMode === "host" || options.uts === "host") return hostname;
  const peer = peerOf(networkMode);
  return peer === undefined ? undefined : directory.find(peer).view().config.container.hostname;
}

/** Populates volumes now, because another container may use them even if this one never runs. */
async function prepareMounts(
  deps: EngineDeps,
  { image, stored }: { readonly stored: Stored; readonly image: ContainerImage },
  signal: AbortSignal,
): Promise<void> {
  const { volumes } = deps;
  const { id, config, isOfBuild } = stored;
  retainVolumes(deps, stored, { hasEnded: true });
  const { spec } = await withVolumes({ id, isOfBuild, title: id, spec: config.container }, { image, volumes }, signal);
  await volumes.release(id, signal);
  // Called only to validate the mounts.
  specMounts({ spec, options: config.options }, []);
  for (const mount of await withDockerPaths(spec.mounts, deps))
    if (!mount.bindCreateSrc && !bindsDockerSocket(mount)) await checkBindSource(mount);
}

async function createDirectory(
  deps: EngineDeps,
  { image, stored }: { readonly stored: Stored; readonly image: ContainerImage },
  signal: AbortSignal,
): Promise<void> {
  const dir = join(deps.dir, stored.id);
  await mkdir(dir, { mode: 0o700 });
  await writeStored(dir, stored);
  const sizeBytes = parseStorageOptions(stored.config.options.storageOptions);
  if (sizeBytes > 0 && deps.storage?.trees !== undefined) {
    // The limit needs the subvolume, and must also cover files that are copied in before the first start.
    const root = { dir, layers: image.layers, mountPoint: join(dir, "rootfs"), isDurable: isPersistent(stored) };
    await prepareWritable(deps.storage, root, signal);
  }
  if (sizeBytes > 0) await deps.sizeLimits?.set(dir, sizeBytes, signal);
  if (isPersistent(stored)) await syncDirectory(deps.dir);
}
