// Opens the agent's components with the daemon's flags, this host's registry settings and its stored credentials.

import { type AgentComponents, type AgentComponentsOptions, openAgentComponents } from "../../agent/index.ts";
import type { ImageLookupState } from "../../manager/index.ts";
import { storageDriver } from "../../native/index.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { isSwarmError } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import type { Random } from "../../proto/base/random.ts";
import type { RegistryLogin } from "../../proto/gen/specs.ts";
import type { ReservedPort } from "../../proto/model/network/reserved-ports.ts";
import { VERSION } from "../version.ts";
import { readCredentials } from "../docker/credentials/credentials.ts";
import { stateDiskCheck } from "./host/disk-pressure.ts";
import { claimStorage } from "./host/storage.ts";
import type { DaemonOptions } from "./settings/options.ts";
import { registryOptions } from "./settings/registry-settings.ts";
import type { AuditLog } from "./access/audit/log.ts";
import { isStateLevelHeld } from "./host/state-level.ts";

/** A credential helper may have to query an external password store. */
const CREDENTIAL_HELPER_MS = 10_000;

export interface DaemonContext {
  readonly options: DaemonOptions;
  readonly audit: AuditLog;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export async function openComponents(
  context: DaemonContext &
    Pick<AgentComponentsOptions, "querySoleManager"> & {
      /** Undefined on a node that is not a manager. */
      readonly lookupState: () => ImageLookupState | undefined;
    },
  signal: AbortSignal,
): Promise<AgentComponents> {
  const { options, lookupState, ...shared } = context;
  const registryLogger = shared.logger.child("registries");
  const { driver, reason } = await claimStorage(options, shared.clock, signal);
  shared.logger.info("storage driver", { driver, reason });
  return openAgentComponents(
    {
      storage: storageDriver(driver, shared.clock),
      storageReason: reason,
      ...options,
      ...shared,
      version: VERSION,
      daemonPorts: daemonPorts(options),
      dockerSocket: options.api.sockets[0],
      keepsStatsFilesOpen: options.metricsAddr !== undefined,
      registries: await registryOptions({ flags: options, environment: process.env }, registryLogger),
      hostCredentials: (registry, until) => readHostCredentials(registry, registryLogger, until),
      managerCredentials: (registry, serviceId) => lookupState()?.loginsFor(registry, serviceId) ?? [],
      pinnedAs: (tag) => lookupState()?.pinnedAs(tag) ?? [],
      isDiskNearlyFull: stateDiskCheck(options.stateDir),
      mayRollBack: () => isStateLevelHeld(options.stateDir),
    },
    signal,
  );
}

function daemonPorts(options: DaemonOptions): readonly ReservedPort[] {
  const ports = options.api.ports.map(({ port }): ReservedPort => ({
    port,
    protocol: "tcp",
    use: "the Docker API is served there",
  }));
  if (options.metricsAddr !== undefined)
    ports.push({ port: options.metricsAddr.port, protocol: "tcp", use: "metrics are served there", yields: true });
  if (options.dashboard !== undefined)
    ports.push({ port: options.dashboard.addr.port, protocol: "tcp", use: "the dashboard is served there" });
  return ports;
}

/** Returns the credentials that root has stored on this host. */
async function readHostCredentials(
  registry: string,
  logger: Logger,
  signal: AbortSignal,
): Promise<readonly RegistryLogin[]> {
  try {
    const login = await readCredentials(registry, { env: process.env, signal, helperMs: CREDENTIAL_HELPER_MS });
    return login === undefined ? [] : [login];
  } catch (error) {
    signal.throwIfAborted();
    if (!isSwarmError(error)) throw error;
    // Public images can still be pulled.
    logger.warn("failed to read this host's registry credentials; pulling without them", {
      registry,
      reason: error.message,
    });
    return [];
  }
}
