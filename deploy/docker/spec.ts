// A service's spec in the JSON shape of Docker's Engine API, which `inspect` prints and scripts read. Pure; absent and zero
// fields are left out as Docker does.

import {
  type ContainerSpec,
  type DisconnectPolicy,
  DisconnectPolicy_Action,
  type EndpointSpec,
  EndpointSpec_Mode,
  type GenericResource,
  type Mount,
  Mount_Type,
  type NetworkAttachmentConfig,
  type Placement,
  Placement_Strategy,
  type PortConfig,
  PortConfig_PublishMode,
  type Resources,
  type RestartPolicy,
  RestartPolicy_Condition,
  type UpdateConfig,
} from "../../proto/gen/specs.ts";
import { referencesJson } from "./file-references.ts";
import { healthcheckJson } from "./health.ts";
import { type Json, compact } from "./json.ts";
import { modeJson } from "./mode.ts";
import { DEFAULTS } from "../../proto/model/defaults.ts";
import type { WholeServiceSpec, WholeTaskSpec } from "../../proto/model/objects.ts";
import { protocolName } from "../../proto/model/port.ts";
import { imageText } from "../../proto/model/service-image.ts";
import { isJob } from "../../proto/model/service-mode.ts";
import { volumePolicyOf } from "../../proto/model/storage.ts";
import { swapOf } from "../../proto/model/swap.ts";
import { failureActionName, orderWord, planOf } from "../../proto/model/update-plan.ts";
import { setsVolumePolicy } from "../../proto/model/volume-policy.ts";

const NS_PER_MS = 1_000_000;

const CONDITION: Readonly<Record<RestartPolicy_Condition, string>> = {
  [RestartPolicy_Condition.ANY]: "any",
  [RestartPolicy_Condition.ON_FAILURE]: "on-failure",
  [RestartPolicy_Condition.NONE]: "none",
};

export function portJson(port: PortConfig): Json {
  return compact({
    Name: port.name,
    Protocol: protocolName(port.protocol),
    TargetPort: port.targetPort,
    PublishedPort: port.publishedPort,
    PublishMode: port.publishMode === PortConfig_PublishMode.HOST ? "host" : "ingress",
  });
}

export function endpointSpecJson({ mode, ports }: EndpointSpec): Json {
  return compact({ Mode: mode === EndpointSpec_Mode.DNSRR ? "dnsrr" : "vip", Ports: ports.map(portJson) });
}

/** Addresses is a field that Docker does not have. */
function placeJson({ addresses, aliases, target }: NetworkAttachmentConfig): Json {
  return compact({ Target: target, Aliases: aliases, Addresses: addresses });
}

export function serviceSpecJson(spec: WholeServiceSpec): Json {
  return {
    Name: spec.name,
    Labels: spec.labels,
    TaskTemplate: taskSpecJson(spec.task),
    Mode: modeJson(spec),
    ...(isJob(spec)
      ? {}
      : { UpdateConfig: updateConfigJson(spec.update), RollbackConfig: updateConfigJson(spec.rollback) }),
    ...disconnectJson(spec.onDisconnect),
    ...(setsVolumePolicy(spec) ? { OnVolumeUnavailable: volumePolicyOf(undefined, spec) } : {}),
    ...(spec.minAvailable === undefined ? {} : { MinAvailable: spec.minAvailable }),
    ...(spec.rebalance?.automatic === true
      ? { Rebalance: compact({ Automatic: true, MovesPerMinute: spec.rebalance.movesPerMinute }) }
      : {}),
    EndpointSpec: endpointSpecJson(spec.endpoint),
  };
}

export function taskSpecJson(spec: WholeTaskSpec): Json {
  const swapBytes = swapOf(spec.limits);
  return {
    ContainerSpec: containerJson(spec.container),
    Resources: {
      Limits: resourcesJson(spec.limits),
      Reservations: resourcesJson(spec.reservations),
      ...(swapBytes === undefined ? {} : { SwapBytes: swapBytes }),
      ...(spec.limits.memorySwappiness === undefined ? {} : { MemorySwappiness: spec.limits.memorySwappiness }),
    },
    RestartPolicy: restartJson(spec.restart),
    Placement: placementJson(spec.placement),
    ForceUpdate: spec.forceUpdate,
    ...logDriverJson(spec.container),
    ...(spec.networks.length === 0 ? {} : { Networks: spec.networks.map(placeJson) }),
  };
}

/** Absent where nothing was asked for. */
function logDriverJson({ logDriver, logOptions }: ContainerSpec): Readonly<Record<string, Json>> {
  if (logDriver === "" && Object.keys(logOptions).length === 0) return {};
  return { LogDriver: { Name: logDriver === "" ? "json-file" : logDriver, Options: logOptions } };
}

/** With a deadline that docker does not have; 0 is none. */
function updateConfigJson(config: UpdateConfig): Json {
  const plan = planOf(config);
  const { progressDeadlineMs: deadlineMs } = plan;
  return {
    Parallelism: plan.parallelism === Infinity ? 0 : plan.parallelism,
    Delay: plan.delayMs * NS_PER_MS,
    FailureAction: failureActionName(plan.failureAction),
    Monitor: plan.monitorMs * NS_PER_MS,
    MaxFailureRatio: plan.maxFailureRatio,
    Order: orderWord(plan),
    ProgressDeadline: deadlineMs === Infinity ? 0 : deadlineMs * NS_PER_MS,
  };
}

function resourcesJson(resources: Resources): Json {
  return compact({
    NanoCPUs: resources.nanoCpus,
    MemoryBytes: resources.memoryBytes,
    Pids: resources.pids,
    GenericResources: genericJson(resources.generic),
  });
}

/** A number of something, or single ones by name, as nodes declare and tasks hold them. */
export function genericJson(generic: readonly GenericResource[]): readonly Json[] {
  return generic.flatMap(({ kind, count, names }): readonly Json[] =>
    names.length > 0
      ? names.map((name) => ({ NamedResourceSpec: { Kind: kind, Value: name } }))
      : [{ DiscreteResourceSpec: { Kind: kind, Value: count } }],
  );
}

/** Strategy and Affinities are fields that Docker does not have. */
function placementJson(placement: Placement): Json {
  return compact({
    Constraints: placement.constraints,
    Preferences: placement.preferences.map(({ spread }) => ({ Spread: { SpreadDescriptor: spread } })),
    MaxReplicas: placement.maxReplicasPerNode,
    Platforms: (placement.platforms.length > 0 ? placement.platforms : placement.imagePlatforms).map(
      ({ architecture, os }) => compact({ Architecture: architecture, OS: os }),
    ),
    Strategy: placement.strategy === Placement_Strategy.BINPACK ? "binpack" : undefined,
    Affinities: placement.affinities,
  });
}

/** A field that docker does not have; absent where tasks of lost nodes are replaced at once. */
function disconnectJson({ action, replaceAfterMs }: DisconnectPolicy): Readonly<Record<string, Json>> {
  if (action === DisconnectPolicy_Action.KEEP) return { OnDisconnect: { Action: "keep" } };
  return replaceAfterMs === 0 ? {} : { OnDisconnect: { Action: "replace", ReplaceAfter: replaceAfterMs * NS_PER_MS } };
}

/** MaxDelay is a field that docker does not have. */
function restartJson(policy: RestartPolicy): Json {
  return {
    Condition: CONDITION[policy.condition],
    Delay: (policy.delayMs ?? DEFAULTS.restartDelayMs) * NS_PER_MS,
    MaxAttempts: policy.maxAttempts,
    ...(policy.windowMs > 0 ? { Window: policy.windowMs * NS_PER_MS } : {}),
    ...(policy.maxDelayMs === undefined ? {} : { MaxDelay: policy.maxDelayMs * NS_PER_MS }),
  };
}

function containerJson(container: ContainerSpec): Json {
  return compact({
    Image: imageText(container),
    Labels: container.labels,
    Command: container.command,
    Args: container.args,
    Hostname: container.hostname,
    Env: container.env,
    Dir: container.dir,
    User: container.user,
    Groups: container.groups,
    TTY: container.tty,
    Init: container.init,
    OomScoreAdj: container.oomScoreAdj,
    ReadOnly: container.readOnly,
    Mounts: container.mounts.map(mountJson),
    Secrets: referencesJson(container.secrets, "Secret"),
    Configs: referencesJson(container.configs, "Config"),
    StopSignal: container.stopSignal,
    StopGracePeriod: (container.stopGraceMs ?? DEFAULTS.stopGraceMs) * NS_PER_MS,
    Healthcheck: healthcheckJson(container.healthcheck),
    Hosts: container.hosts,
    DNSConfig: compact({
      Nameservers: container.dnsServers,
      Search: container.dnsSearch,
      Options: container.dnsOptions,
    }),
    CapabilityAdd: container.capabilityAdd,
    CapabilityDrop: container.capabilityDrop,
    Ulimits: container.ulimits.map((limit) => ({ Name: limit.name, Hard: limit.hard, Soft: limit.soft })),
    Sysctls: container.sysctls,
    Privileges: container.noNewPrivileges ? { NoNewPrivileges: true } : undefined,
  });
}

export function mountJson(mount: Mount): Json {
  return compact({
    Type: MOUNT_TYPES[mount.type] ?? "bind",
    Source: mount.source,
    Target: mount.target,
    ReadOnly: mount.readOnly,
    ...mountOptions(mount),
  });
}

const MOUNT_TYPES: Readonly<Record<number, string>> = {
  [Mount_Type.BIND]: "bind",
  [Mount_Type.TMPFS]: "tmpfs",
  [Mount_Type.VOLUME]: "volume",
};

function mountOptions(mount: Mount): Readonly<Record<string, Json | undefined>> {
  if (mount.type === Mount_Type.TMPFS)
    return { TmpfsOptions: compact({ SizeBytes: mount.tmpfsSizeBytes, Mode: mount.tmpfsMode }) };
  if (mount.type === Mount_Type.BIND)
    return {
      BindOptions: compact({
        Propagation: mount.bindPropagation,
        NonRecursive: mount.bindNonRecursive,
        CreateMountpoint: mount.bindCreateSrc,
      }),
    };
  const driver = compact({ Name: mount.volumeDriver, Options: mount.volumeOptions });
  return {
    VolumeOptions: compact({
      NoCopy: mount.volumeNoCopy,
      Labels: mount.volumeLabels,
      Subpath: mount.volumeSubpath,
      DriverConfig: driver,
    }),
  };
}
