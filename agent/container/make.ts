// Makes a container, up to the barrier before its program: address and ports, volumes, files, specification, namespaces, wires. What exists
// so far is told on the way, so that unit.ts can take it away when a later part fails.

import { join } from "node:path";
import type { Container, LogOptions, RuntimeSpec } from "../../native/index.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import { signalNumber } from "../../proto/base/signals.ts";
import { logBounds } from "../../proto/model/log-driver.ts";
import type { ContainerSpec } from "../../proto/gen/specs.ts";
import type { Reservation } from "../network/request.ts";
import { LOG_FILE } from "./files.ts";
import { type HealthCheck, healthCheckOf } from "./health-config.ts";
import { writeHealth } from "./health-file.ts";
import type { ContainerImage, ContainerParts } from "./parts.ts";
import { type ContainerRecord, writeRecord } from "./record.ts";
import type { ContainerRequest } from "./request.ts";
import { withVolumes } from "./volumes.ts";

const SIGTERM = 15;
/** Where output goes that nobody is to keep; it is never rotated. */
const NOWHERE: LogOptions = { path: "/dev/null", maxBytes: 0, maxFiles: 1 };

export interface MakeOptions {
  readonly parts: ContainerParts;
  readonly request: ContainerRequest;
  readonly image: ContainerImage;
  /** The container's folder, which exists and is empty. */
  readonly dir: string;
  /** Called whenever there is more to take away. */
  readonly onProgress: (record: ContainerRecord, container: Container | undefined) => void;
}

export interface Made {
  readonly container: Container;
  readonly check: HealthCheck | undefined;
}

/** The container, waiting at the barrier. Rejects with the reason for the user; nothing is taken away then. */
export async function makeContainer(options: MakeOptions, signal: AbortSignal): Promise<Made> {
  const { dir, image, parts } = options;
  const { id, network, spec } = options.request;
  let record: ContainerRecord = {
    taskId: network.taskId,
    made: false,
    imageId: image.id,
    stopSignal: stopSignal(spec, image),
    addresses: [],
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
  const reservation = await parts.network.reserve({ containerId: id, network }, signal);
  await note({ addresses: reservation.addresses, ports: reservation.ports });
  const request = await withVolumes(options.request, { image, volumes: parts.volumes }, signal);
  const runtimeSpec = await composeContainer({ ...options, request }, reservation);
  const container = await parts.runtime.create(
    {
      id,
      dir,
      runDir: parts.runDir,
      spec: runtimeSpec,
      layers: image.layers,
      log: logOf(spec, dir),
      isDurable: request.isLasting === true,
    },
    signal,
  );
  options.onProgress(record, container);
  await parts.network.attach({ containerId: id, pid: container.pid, network }, signal);
  if (request.isTrial !== true) await note({ made: true }, container);
  return { container, check };
}

/** Writes its hosts, resolv.conf and hostname, and says how it is to run. */
export function composeContainer(
  { dir, image, parts, request }: Omit<MakeOptions, "onProgress">,
  { hasNames, namespace, ...reservation }: Reservation,
): Promise<RuntimeSpec> {
  const { cgroupParent } = parts;
  const onHostNetwork = namespace === "host";
  const ownName = onHostNetwork || request.options.uts === "host" ? parts.hostname : request.id.slice(0, 12);
  const hostname = request.spec.hostname || ownName;
  const addresses = reservation.namedAddresses ?? reservation.addresses;
  return parts.compose({ request, image, cgroupParent, hostname, dir, addresses, hasNames, onHostNetwork });
}

function logOf(spec: ContainerSpec, dir: string): LogOptions {
  const bounds = logBounds(spec);
  return bounds === undefined ? NOWHERE : { path: join(dir, LOG_FILE), ...bounds };
}

/** As it was asked for, else the image's, else TERM. */
function stopSignal(spec: ContainerSpec, image: ContainerImage): number {
  const text = spec.stopSignal || (image.config.config?.StopSignal ?? "");
  if (text === "") return SIGTERM;
  const number = signalNumber(text);
  if (number === undefined) throw new SwarmError("InvalidArgument", `there is no stop signal "${text}"`);
  return number;
}
