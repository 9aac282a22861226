// A service's spec in the JSON shape of Docker's Engine API, which `inspect` prints and scripts read. Absent and zero
// fields are omitted, as in Docker. Pure.

import { NS_PER_MS } from "../../../proto/base/units.ts";
import { CONTAINER } from "../../../proto/fields/container.ts";
import { PLACEMENT } from "../../../proto/fields/placement.ts";
import { LIMITS, RESERVATIONS } from "../../../proto/fields/resources.ts";
import { RESTART } from "../../../proto/fields/restart.ts";
import { ROLLBACK } from "../../../proto/fields/rollback.ts";
import { ENDPOINT, SERVICE, TASK } from "../../../proto/fields/service.ts";
import { UPDATE } from "../../../proto/fields/update.ts";
import {
  type ContainerSpec,
  type DisconnectPolicy,
  DisconnectPolicy_Action,
  type EndpointSpec,
  type GenericResource,
  type NetworkAttachmentConfig,
  type Placement,
  type PortConfig,
  PortConfig_PublishMode,
  type Resources,
  type UpdateConfig,
} from "../../../proto/gen/specs.ts";
import type { BackupSchedule, RestoreTestSpec } from "../../../proto/gen/backup-specs.ts";
import type { AutoscalePolicy } from "../../../proto/gen/route-specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { NormalizedServiceSpec, NormalizedTaskSpec } from "../../../proto/model/objects.ts";
import { protocolName } from "../../../proto/model/network/port.ts";
import { logConfigOf } from "../../../proto/model/task/log-driver.ts";
import { imageWithDigest } from "../../../proto/model/image/service-image.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { volumePolicyOf } from "../../../proto/model/volume/storage.ts";
import { swapOf } from "../../../proto/model/task/swap.ts";
import { setsVolumePolicy } from "../../../proto/model/volume/policy.ts";
import { backupSchedulesOf } from "../../../proto/model/volume/backup-schedule.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { messageJson } from "./field-json.ts";
import { referencesJson, secretEnvJson } from "./file-references.ts";
import { healthcheckJson } from "./health.ts";
import { mountJson } from "./mount.ts";
import { type Json, type JsonEntries, compact } from "./value.ts";
import { modeJson } from "./mode.ts";
import { apparmorJson, seccompJson } from "./swarm/profiles.ts";
import { routeJson } from "./route.ts";
import { declaredMounts } from "../../../proto/model/volume/anonymous.ts";

/** HostIp is a tsswarm extension. */
export function portJson(port: PortConfig): Json {
  return compact({
    Name: port.name,
    Protocol: protocolName(port.protocol),
    TargetPort: port.targetPort,
    PublishedPort: port.publishedPort,
    PublishMode: port.publishMode === PortConfig_PublishMode.HOST ? "host" : "ingress",
    HostIp: port.hostIp,
  });
}

export function endpointSpecJson(endpoint: EndpointSpec): Json {
  return messageJson(ENDPOINT, endpoint, { ports: compact({ Ports: endpoint.ports.map(portJson) }) });
}

/** Addresses is a tsswarm extension. */
function attachmentJson({ addresses, aliases, driverOptions, target }: NetworkAttachmentConfig): Json {
  return compact({ Target: target, Aliases: aliases, DriverOpts: driverOptions, Addresses: addresses });
}

export function serviceSpecJson(spec: NormalizedServiceSpec): Json {
  const { rebalance, rollback, update } = spec;
  return messageJson(SERVICE, spec, {
    task: { TaskTemplate: taskSpecJson(spec.task) },
    mode: { Mode: modeJson(spec) },
    update: isJob(spec) ? {} : { UpdateConfig: messageJson(UPDATE, update, parallelismJson(update)) },
    rollback: isJob(spec) ? {} : { RollbackConfig: messageJson(ROLLBACK, rollback, parallelismJson(rollback)) },
    onDisconnect: disconnectJson(spec.onDisconnect),
    onVolumeUnavailable: setsVolumePolicy(spec) ? { OnVolumeUnavailable: volumePolicyOf(undefined, spec) } : {},
    rebalance:
      rebalance?.automatic === true
        ? { Rebalance: compact({ Automatic: true, MovesPerMinute: rebalance.movesPerMinute }) }
        : {},
    autoscale: spec.autoscale === undefined ? {} : { Autoscale: autoscaleJson(spec.autoscale) },
    endpoint: { EndpointSpec: endpointSpecJson(spec.endpoint) },
    routes: compact({ Routes: routesOf(spec).map(routeJson) }),
    backups: compact({ Backups: backupSchedulesOf(spec).map(backupJson) }),
  });
}

export function taskSpecJson(spec: NormalizedTaskSpec): Json {
  const { container, limits, networks, reservations } = spec;
  return messageJson(TASK, spec, {
    container: { ContainerSpec: containerJson(container) },
    limits: { "Resources.Limits": messageJson(LIMITS, limits, countsJson(limits)) },
    reservations: {
      "Resources.Reservations": messageJson(RESERVATIONS, reservations, countsJson(reservations)),
      // Docker has these two limits, and the log driver below, outside the messages that store them here.
      "Resources.SwapBytes": swapOf(limits),
      "Resources.MemorySwappiness": limits.memorySwappiness,
    },
    restart: { RestartPolicy: messageJson(RESTART, spec.restart, {}) },
    placement: { Placement: placementJson(spec.placement) },
    forceUpdate: { ForceUpdate: spec.forceUpdate, ...logDriverJson(container) },
    networks: compact({ Networks: networks.map(attachmentJson) }),
  });
}

/** Omitted if no log driver or option is set. */
function logDriverJson(container: ContainerSpec): Readonly<Record<string, Json>> {
  const { driver: logDriver, options: logOptions } = logConfigOf(container);
  if (logDriver === "" && Object.keys(logOptions).length === 0) return {};
  return { LogDriver: { Name: logDriver === "" ? "json-file" : logDriver, Options: logOptions } };
}

function parallelismJson({ parallelism = DEFAULTS.updateParallelism }: UpdateConfig): { parallelism: JsonEntries } {
  return { parallelism: { Parallelism: parallelism } };
}

function countsJson({ generic, pids }: Resources): Record<"generic" | "pids", JsonEntries> {
  return { pids: compact({ Pids: pids }), generic: compact({ GenericResources: genericJson(generic) }) };
}

/** A resource is either a count or a list of named units, as declared by nodes and held by tasks. */
export function genericJson(generic: readonly GenericResource[]): readonly Json[] {
  return generic.flatMap(({ kind, count, names }): readonly Json[] =>
    names.length > 0
      ? names.map((name) => ({ NamedResourceSpec: { Kind: kind, Value: name } }))
      : [{ DiscreteResourceSpec: { Kind: kind, Value: count } }],
  );
}

function placementJson(placement: Placement): Json {
  const { imagePlatforms, platforms, preferences } = placement;
  const listed = (list: Placement["platforms"]): JsonEntries =>
    compact({ Platforms: list.map(({ architecture, os }) => compact({ Architecture: architecture, OS: os })) });
  return messageJson(PLACEMENT, placement, {
    preferences: compact({ Preferences: preferences.map(({ spread }) => ({ Spread: { SpreadDescriptor: spread } })) }),
    platforms: listed(platforms),
    imagePlatforms: platforms.length > 0 ? {} : listed(imagePlatforms),
  });
}

/** A tsswarm extension. Omitted for the default policy, which replaces the tasks of a down node immediately. */
function disconnectJson({ action, replaceAfterMs }: DisconnectPolicy): Readonly<Record<string, Json>> {
  if (action === DisconnectPolicy_Action.KEEP) return { OnDisconnect: { Action: "keep" } };
  return replaceAfterMs === 0 ? {} : { OnDisconnect: { Action: "replace", ReplaceAfter: replaceAfterMs * NS_PER_MS } };
}

/** A tsswarm extension. */
function autoscaleJson(policy: AutoscalePolicy): Json {
  const { downDelayMs = 0, idleMs = 0 } = policy;
  return {
    Min: policy.min,
    Max: policy.max,
    ...compact({
      RequestsPerSecond: policy.requestsPerSecond,
      NanoCPUs: policy.nanoCpus,
      MemoryBytes: policy.memoryBytes,
      DownDelay: downDelayMs * NS_PER_MS,
      Idle: idleMs * NS_PER_MS,
    }),
  };
}

/** A tsswarm extension. */
function backupJson({ cron, destination, keep, preCommand, test, timeZone, volume }: BackupSchedule): Json {
  const schedule = {
    Volume: volume,
    Destination: destination,
    Schedule: cron,
    ...compact({ TimeZone: timeZone, PreCommand: preCommand?.args, Test: test && testJson(test) }),
  };
  if (keep === undefined) return schedule;
  const { daily, hourly, last, monthly, weekly, yearly } = keep;
  const Keep = compact({ Last: last, Hourly: hourly, Daily: daily, Weekly: weekly, Monthly: monthly, Yearly: yearly });
  return { ...schedule, Keep };
}

function testJson({ command, cron, timeZone, timeoutMs }: RestoreTestSpec): Json {
  return compact({ Schedule: cron, TimeZone: timeZone, Command: command, Timeout: timeoutMs * 1e6 });
}

function containerJson(container: ContainerSpec): Json {
  const json = messageJson(CONTAINER, container, {
    image: { Image: imageWithDigest(container) },
    mounts: { Mounts: declaredMounts(container.mounts).map(mountJson) },
    secrets: { Secrets: referencesJson(container.secrets, "Secret"), SecretEnv: secretEnvJson(container) },
    configs: { Configs: referencesJson(container.configs, "Config") },
    healthcheck: { Healthcheck: healthcheckJson(container.healthcheck) },
    apparmor: apparmorJson(container.apparmor),
    seccomp: seccompJson(container.seccomp),
    ulimits: { Ulimits: container.ulimits.map((limit) => ({ Name: limit.name, Hard: limit.hard, Soft: limit.soft })) },
  });
  return compact(json);
}
