// Creates a container up to the start barrier: addresses and ports, volumes, files, runtime spec, namespaces and
// network interfaces. It reports progress so that unit.ts can clean up if a later step fails.

import type { Container, LogOptions, RuntimeSpec } from "../../native/index.ts";
import { invalid } from "../../proto/base/errors.ts";
import { signalNumber } from "../../proto/base/signals.ts";
import type { ContainerSpec } from "../../proto/gen/specs.ts";
import { parseStorageOptions } from "../../proto/parse/storage-options.ts";
import type { Reservation } from "../network/request.ts";
import { withDockerPaths } from "./docker-paths.ts";
import { type HealthCheck, healthCheckOf } from "./health/config.ts";
import { writeHealth } from "./health/file.ts";
import { withClonedImages, withLayers } from "./image-mounts.ts";
import type { ContainerImage, ContainerDeps } from "./deps.ts";
import { DISCARD_LOG } from "./logs/logs.ts";
import { type ContainerRecord, writeRecord } from "./record.ts";
import type { ContainerRequest } from "./request.ts";
import { checkSharedBinds } from "./shared-binds.ts";
import { withVolumes } from "./volumes.ts";

const SIGTERM = 15;

export interface CreateContainerOptions {
  readonly deps: ContainerDeps;
  readonly request: ContainerRequest;
  readonly image: ContainerImage;
  /** The container's directory, which must exist and be empty. */
  readonly dir: string;
  /** Called whenever there is more to clean up. */
  readonly onProgress: (record: ContainerRecord, container: Container | undefined) => void;
}

export interface CreatedContainer {
  readonly container: Container;
  readonly check: HealthCheck | undefined;
}

/**
 * Returns the container, waiting at the start barrier. On failure it rejects with a user-facing error and does not
 * clean up.
 */
export async function createContainer(options: CreateContainerOptions, signal: AbortSignal): Promise<CreatedContainer> {
  const { dir, image, deps } = options;
  const { id, idMap, network, spec } = options.request;
  let record: ContainerRecord = {
    taskId: network.taskId,
    joinedTaskId: options.request.joins?.network?.taskId,
    made: false,
    imageId: image.id,
    mountedImageIds: image.mounted?.map((each) => each.id),
    ...(idMap && { idMap }),
    stopSignal: stopSignal(spec, image),
    addresses: [],
    metadata: network.metadata ?? "blocked",
    ports: [],
  };
  const note = async (change: Partial<ContainerRecord>, container?: Container): Promise<void> => {
    record = { ...record, ...change };
    options.onProgress(record, container);
    await writeRecord(dir, record);
  };
  await note({});
  const check = healthCheckOf(image.config.config, spec.healthcheck);
  if (check !== undefined) await writeHealth(dir, { check, startedAtMs: 0 });
  const reservation = await deps.network.reserve({ containerId: id, network }, signal);
  await note({
    addresses: reservation.addresses,
    ports: reservation.ports,
    hasOnlyLoopback: reservation.namespace === "none",
  });
  const held = await withVolumes(options.request, { image, volumes: deps.volumes }, signal);
  const hasOwnCgroup = held.options.cgroupParent !== "";
  const fence = await deps.leases?.admit({ mounts: spec.mounts, hasOwnCgroup }, signal);
  if (fence !== undefined) await note({ fence });
  const mounts = withLayers(await withDockerPaths(held.spec.mounts, deps), { dir, image, requested: spec.mounts });
  await checkSharedBinds(mounts);
  const cgroupParent = fence ?? held.options.cgroupParent;
  const request = { ...held, options: { ...held.options, cgroupParent }, spec: { ...held.spec, mounts } };
  const runtimeSpec = await prepareContainer({ ...options, request }, reservation);
  // A standalone container got the node's default when it was created.
  const sizeBytes = parseStorageOptions(
    network.taskId === "" ? request.options.storageOptions : (deps.defaultStorageOptions ?? {}),
  );
  const create = async (): Promise<Container> => {
    const created = await deps.runtime.create(
      {
        id,
        dir,
        runDir: deps.runDir,
        spec: deps.storage?.trees === undefined ? runtimeSpec : withClonedImages(runtimeSpec, dir),
        secretEnv: request.secretEnv,
        privateValues: request.privateValues,
        title: request.title,
        layers: image.layers,
        log: request.isTrial === true ? DISCARD_LOG : await prepareLog(options, runtimeSpec),
        isDurable: request.isLasting === true,
      },
      signal,
    );
    options.onProgress(record, created);
    return created;
  };
  const container = await (deps.sizeLimits?.whileLifted({ dir, sizeBytes }, create, signal) ?? create());
  await deps.network.attach({ containerId: id, pid: container.pid, network }, signal);
  if (request.isTrial !== true) await note({ made: true }, container);
  return { container, check };
}

/** Writes hosts, resolv.conf and hostname, and returns the runtime spec. */
export function prepareContainer(
  { dir, image, deps, request }: Omit<CreateContainerOptions, "onProgress">,
  { hasNames, namespace, ...reservation }: Reservation,
): Promise<RuntimeSpec> {
  const { cgroupParent } = deps;
  const onHostNetwork = namespace === "host";
  const ownName = onHostNetwork || request.options.uts === "host" ? deps.hostname : request.id.slice(0, 12);
  const hostname = request.spec.hostname || ownName;
  const addresses = reservation.namedAddresses ?? reservation.addresses;
  return deps.compose({ request, image, cgroupParent, hostname, dir, addresses, hasNames, onHostNetwork });
}

function prepareLog(
  { deps, dir, image, request }: CreateContainerOptions,
  { process }: RuntimeSpec,
): Promise<LogOptions> {
  const { id, spec, title } = request;
  const { name, labels } = request.logged ?? { name: title, labels: spec.labels };
  return deps.logs.prepare(
    {
      id,
      dir,
      name,
      imageId: image.id,
      imageName: spec.image,
      hostname: deps.hostname,
      labels: { ...image.config.config?.Labels, ...labels },
      env: process.env,
      args: process.args,
    },
    spec,
  );
}

/** The requested signal, or else the image's, or else SIGTERM. */
function stopSignal(spec: ContainerSpec, image: ContainerImage): number {
  const text = spec.stopSignal || (image.config.config?.StopSignal ?? "");
  if (text === "") return SIGTERM;
  const number = signalNumber(text);
  if (number === undefined) throw invalid(`invalid stop signal "${text}"`);
  return number;
}
