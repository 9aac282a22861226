// Lists the features added to stored objects since the first release, and detects them in an object. The store checks
// every write (manager/store/transaction.ts). A test compares this list with the .proto files, so that no new field is
// missed.

import type { ServiceSpec } from "../gen/specs.ts";
import { NEWER_VALUES } from "./service/newer-values.ts";
import { HOST_GATEWAY } from "./task/host-name.ts";
import { LEVEL } from "./levels.ts";

export interface Feature {
  /** The lowest level that supports the feature. */
  readonly level: number;
  /** The subject of the error for a cluster that cannot use it yet: "service create --init". */
  readonly what: string;
  /**
   * Where the feature is stored: a message name and a path of TypeScript field names, such as "Node.status.reason".
   * - TaskSpec and ServiceSpec stand for every place where such a spec is stored.
   * - A field that is `optional` in the .proto, even a message, ends in "?": "TaskSpec.container.init?".
   * - A new kind of object is just its name: "Secret".
   * - The list is empty if only a field's value is new. The writer then calls `tx.require`.
   */
  readonly fields: readonly string[];
  /** Instead of `fields`: a new value in an existing string or string list. Only with "refuse". */
  readonly word?: { readonly list: string; readonly pattern: RegExp };
  /** Instead of `fields`: any other new value in a service spec. Only with "refuse". */
  readonly isUsedBy?: (spec: ServiceSpec) => boolean;
  /**
   * What happens while the feature cannot be stored:
   * - "refuse": the write fails with an error.
   * - "leave out": the fields are omitted until something else needs their level, so they never prevent a downgrade.
   * - "leave out at first": the fields are omitted until every manager supports them. Storing them prevents a
   *   downgrade.
   * - "store": the fields are temporary and never prevent a downgrade. Their writer keeps older managers out meanwhile.
   */
  readonly otherwise: "refuse" | "leave out" | "leave out at first" | "store";
  /** Tasks that use it are scheduled only on nodes that support its level. */
  readonly onNodes?: boolean;
}

/** Older nodes use the image's name. */
export const IMAGE_DIGEST: Feature = {
  level: 2,
  what: "pinning an image by digest",
  fields: ["TaskSpec.container.imageDigest?", "TaskSpec.placement.imagePlatforms"],
  otherwise: "leave out at first",
};

/** Older nodes are sent no credentials. */
export const REGISTRY_CREDENTIALS: Feature = {
  level: 2,
  what: "storing registry credentials in the cluster",
  fields: ["RegistryCredential"],
  otherwise: "refuse",
};

/** Older nodes are sent one set of credentials per registry. */
export const SERVICE_CREDENTIALS: Feature = {
  level: 3,
  what: "storing registry credentials per service",
  fields: [
    "RegistryCredential.serviceId",
    "RegistryCredential.deploymentId",
    "RegistryCredential.state",
    "RegistryCredential.fromDeployer",
  ],
  otherwise: "refuse",
};

/** Older nodes are not sent the setting. */
export const REDIS: Feature = { level: 2, what: "using Redis", fields: ["RedisSetting"], otherwise: "refuse" };

const STACKS: Feature = {
  level: 2,
  what: "deploying or removing a stack",
  fields: ["Deployment", "DeploymentStep", "Service.jobStatus.halted"],
  otherwise: "refuse",
};

/** Older nodes treat them as tasks without a service, and resolve only their first name. */
const ATTACHMENTS: Feature = {
  level: 2,
  what: "a standalone container on a cluster network",
  fields: ["Attachment"],
  otherwise: "refuse",
};

export const USERS: Feature = { level: 3, what: "a user", fields: ["User", "UserCa"], otherwise: "refuse" };

const WEBHOOKS: Feature = {
  level: 2,
  what: "a webhook",
  fields: ["Webhook", "Alert", "WebhookMessage"],
  otherwise: "refuse",
};

/** Older nodes can join with one, because its text has the same format. */
export const JOIN_TOKENS: Feature = {
  level: 3,
  what: "a temporary join token",
  fields: ["JoinToken"],
  otherwise: "refuse",
};

const NEARLY_FULL: Feature = {
  level: 2,
  what: "a node whose disk is nearly full",
  fields: ["Node.description.diskNearlyFull"],
  otherwise: "leave out at first",
};

/** Until it can be stored, no task moves ahead of a shutdown, and the node holds any new ones without starting them. */
const SHUTTING_DOWN: Feature = {
  level: 3,
  what: "a node that is shutting down",
  fields: ["Node.description.shuttingDown"],
  otherwise: "leave out at first",
};

const FILES: Feature = {
  level: 2,
  what: "a secret or a config",
  fields: ["Secret", "Config", "FileVersion", "TaskSpec.container.secrets", "TaskSpec.container.configs"],
  otherwise: "refuse",
  onNodes: true,
};

const GATEWAY_HOSTS: Feature = {
  level: 2,
  what: "host-gateway as a host address",
  fields: [],
  word: { list: "TaskSpec.container.hosts", pattern: HOST_GATEWAY },
  otherwise: "refuse",
  onNodes: true,
};

const REDIS_LOGS: Feature = {
  level: 2,
  what: "the redis log driver",
  fields: [],
  word: { list: "TaskSpec.container.logDriver", pattern: /^redis$/ },
  otherwise: "refuse",
  onNodes: true,
};

/** Older nodes report no volumes and ignore `Task.volumes`, so their homes are derived from their tasks. */
export const VOLUME_HOMES: Feature = {
  level: 3,
  what: "the home of a volume",
  fields: ["Volume", "Task.volumes?"],
  otherwise: "leave out at first",
};

export const VOLUME_POLICY: Feature = {
  level: 3,
  what: "--on-volume-unavailable",
  fields: ["ServiceSpec.onVolumeUnavailable?", "Cluster.spec.onVolumeUnavailable?"],
  otherwise: "refuse",
};

/** Older nodes ignore the setting. */
export const NETWORK_ISOLATION: Feature = {
  level: 3,
  what: "--network-isolation",
  fields: ["Cluster.spec.networkIsolation?"],
  otherwise: "refuse",
};

const HOST_ANSWERS: Feature = {
  level: 3,
  what: "a node whose host answers without its daemon",
  fields: ["Node.status.hostAnswers?"],
  otherwise: "leave out",
};

/** A restored cluster has one manager, and no older one joins during the hold. */
export const RESTORE_HOLD: Feature = {
  level: 3,
  what: "a held restore",
  fields: ["Cluster.restore", "Task.kept"],
  otherwise: "store",
};

const LOCAL_IMAGE: Feature = {
  level: 3,
  what: "the node that an image was built on",
  fields: [
    "TaskSpec.container.localImage?",
    "DeploymentStep.service.task.container.localImage?",
    "DeploymentStep.specBefore.task.container.localImage?",
  ],
  otherwise: "leave out at first",
};

/** An older leader would start a standby while its predecessor is still stopping. Nothing is stored. */
export const STANDBYS: Feature = {
  level: 3,
  what: "preparing a task before a stop-first update stops the old one",
  fields: [],
  otherwise: "leave out at first",
};

const WORKING_SPEC: Feature = {
  level: 3,
  what: "the last version of a service that ran",
  fields: ["Service.workingSpec"],
  otherwise: "leave out at first",
};

/** Older nodes would run the task without them. */
export const ISOLATION_SETTINGS: readonly Feature[] = Object.entries({
  privileged: "--privileged",
  devices: "--device",
  shmBytes: "--shm-size",
  pidMode: "--pid",
  ipcMode: "--ipc",
  seccomp: "a seccomp profile for a service",
}).map(([field, what]) => ({
  level: 3,
  what,
  fields: [
    `TaskSpec.container.${field}`,
    `DeploymentStep.service.task.container.${field}`,
    `DeploymentStep.specBefore.task.container.${field}`,
  ],
  otherwise: "refuse",
  onNodes: true,
}));

/** Deployment steps hold service specs, which "TaskSpec" does not cover. */
function mountFields(...names: readonly string[]): readonly string[] {
  return names.flatMap((name) => [`TaskSpec.container.mounts.${name}`, `ServiceSpec.task.container.mounts.${name}`]);
}

export const MOUNT_OPTIONS: Feature = {
  level: 3,
  what: "an image mount, a tmpfs option or bind-recursive=writable",
  fields: mountFields("image?", "tmpfsOptions", "bindReadOnlyNonRecursive"),
  otherwise: "refuse",
  onNodes: true,
};

/** Older nodes would mount any stack's volume of that name. */
const VOLUME_STACK: Feature = {
  level: 3,
  what: "a deployer's volume",
  fields: mountFields("volumeStack?"),
  otherwise: "refuse",
  onNodes: true,
};

/** Older nodes bind the literal path. */
export const DOCKER_PATHS: Feature = {
  level: 3,
  what: "mapping a bind of /var/lib/docker",
  fields: mountFields("bindMapped"),
  otherwise: "leave out at first",
};

/** Until it can be stored, a service reads back as if `docker service create` had made it. */
const DOCKER_FORM: Feature = {
  level: 3,
  what: "the form in which a Docker client sent a service",
  fields: ["ServiceSpec.dockerForm?"],
  otherwise: "leave out at first",
};

const IPAM_OPTIONS: Feature = {
  level: 3,
  what: "the IPAM options of a network",
  fields: ["Network.spec.ipamOptions?", "DeploymentStep.network.ipamOptions?"],
  otherwise: "leave out at first",
};

/** Older nodes use only `logDriver` and `logOptions`. Nodes also wait for this level before they write JSON logs. */
export const LOG_CONFIG: Feature = {
  level: 3,
  what: "this log driver or log option",
  fields: [
    "TaskSpec.container.logConfig?",
    "DeploymentStep.service.task.container.logConfig?",
    "DeploymentStep.specBefore.task.container.logConfig?",
  ],
  otherwise: "leave out at first",
};

/** Older nodes ignore the setting. */
export const LOG_DEFAULT: Feature = {
  level: 3,
  what: "a default log driver",
  fields: ["Cluster.spec.defaultLog?"],
  otherwise: "refuse",
};

/** Every new task has it, so it must not prevent a downgrade. A stored default has already raised the level. */
const TASK_LOG_DEFAULT: Feature = {
  level: 3,
  what: "a task's default log driver",
  fields: ["Task.defaultLog?"],
  otherwise: "leave out",
};

const NEWER_VALUE_FEATURES: readonly Feature[] = Object.entries(NEWER_VALUES).map(([what, uses]) => ({
  level: 3,
  what,
  fields: [],
  isUsedBy: (spec) => uses(spec) === true,
  otherwise: "refuse",
}));

/** A feature that code refers to (`tx.allows`, `tx.require`) is exported above and must be listed here too. */
export const FEATURES: readonly Feature[] = [
  IMAGE_DIGEST,
  REGISTRY_CREDENTIALS,
  SERVICE_CREDENTIALS,
  REDIS,
  FILES,
  GATEWAY_HOSTS,
  REDIS_LOGS,
  STACKS,
  NEARLY_FULL,
  SHUTTING_DOWN,
  WEBHOOKS,
  JOIN_TOKENS,
  USERS,
  ATTACHMENTS,
  RESTORE_HOLD,
  VOLUME_HOMES,
  VOLUME_POLICY,
  NETWORK_ISOLATION,
  HOST_ANSWERS,
  LOCAL_IMAGE,
  STANDBYS,
  LOG_CONFIG,
  LOG_DEFAULT,
  TASK_LOG_DEFAULT,
  MOUNT_OPTIONS,
  VOLUME_STACK,
  DOCKER_PATHS,
  WORKING_SPEC,
  ...NEWER_VALUE_FEATURES,
  DOCKER_FORM,
  IPAM_OPTIONS,
  ...ISOLATION_SETTINGS,
];

/** The paths at which specs occur in stored objects, each starting with the object's kind. */
const SPEC_PATHS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  ServiceSpec: [
    ["service", "spec"],
    ["service", "previousSpec"],
    ["service", "workingSpec"],
    ["revision", "spec"],
    ["deploymentStep", "service"],
    ["deploymentStep", "specBefore"],
  ],
  TaskSpec: [
    ["task", "spec"],
    ["service", "spec", "task"],
    ["service", "previousSpec", "task"],
    ["service", "workingSpec", "task"],
    ["revision", "spec", "task"],
  ],
};

interface FeaturePath {
  readonly feature: Feature;
  readonly steps: readonly string[];
}

export class FeatureFinder {
  /** By kind of object. */
  readonly #paths: ReadonlyMap<string, readonly FeaturePath[]>;

  constructor(features: readonly Feature[]) {
    const paths = features.flatMap((feature) =>
      placesOf(feature)
        .flatMap(pathsOf)
        .map(([kind = "", ...steps]) => ({ kind, feature, steps })),
    );
    this.#paths = Map.groupBy(paths, ({ kind }) => kind);
  }

  /** The distinct features that the object uses. Costs nothing for kinds that have no new features. */
  in(kind: string, object: object): readonly Feature[] {
    const found = this.#paths.get(kind)?.filter(({ feature, steps }) => isSet(object, steps, feature)) ?? [];
    return found.length === 0 ? [] : [...new Set(found.map(({ feature }) => feature))];
  }

  /** Returns the object without the feature's fields. */
  without<T extends object>(kind: string, object: T, feature: Feature): T {
    const paths = this.#paths.get(kind)?.filter((path) => path.feature === feature) ?? [];
    return paths.reduce((rest, { steps }) => omit(rest, steps) as T, object);
  }
}

function placesOf({ fields, isUsedBy, word }: Feature): readonly string[] {
  if (isUsedBy !== undefined) return ["ServiceSpec"];
  return word === undefined ? fields : [word.list];
}

/** Expands a listed field into its paths, each an object kind followed by field names. */
export function pathsOf(field: string): readonly (readonly string[])[] {
  const [message = "", ...steps] = field.split(".");
  const paths = SPEC_PATHS[message] ?? [[message.charAt(0).toLowerCase() + message.slice(1)]];
  return paths.map((prefix) => [...prefix, ...steps]);
}

export const features: FeatureFinder = new FeatureFinder(FEATURES);

/** The level that a node needs to run a task with this spec. */
export function levelForTask(spec: object, finder: FeatureFinder = features): number {
  const needed = finder.in("task", { spec }).filter((feature) => feature.onNodes === true);
  return Math.min(LEVEL, Math.max(1, ...needed.map((feature) => feature.level)));
}

/** Whether the path is set. A path through a list checks each item, and a path through a oneof checks its case. */
function isSet(value: unknown, steps: readonly string[], feature: Feature): boolean {
  const [step, ...rest] = steps;
  if (step === undefined) return true;
  if (Array.isArray(value)) return value.some((item) => isSet(item, steps, feature));
  if (typeof value !== "object" || value === null) return false;
  if ("$case" in value)
    return value.$case === step && isSet((value as { readonly value?: unknown }).value, rest, feature);
  const { form, name } = stepOf(step);
  const part = (value as Readonly<Record<string, unknown>>)[name];
  if (part === undefined) return false;
  if (rest.length > 0) return isSet(part, rest, feature);
  const { isUsedBy, word } = feature;
  if (isUsedBy !== undefined) return isUsedBy(part as ServiceSpec);
  if (word !== undefined) return [part as string | readonly string[]].flat().some((text) => word.pattern.test(text));
  return form === "optional" || !isDefault(part);
}

function isDefault(part: unknown): boolean {
  if (Array.isArray(part) || ArrayBuffer.isView(part)) return (part as { readonly length: number }).length === 0;
  return typeof part === "object" && part !== null ? Object.keys(part).length === 0 : !part;
}

/** Returns the value with the path cleared. */
function omit(value: unknown, steps: readonly string[]): unknown {
  if (Array.isArray(value)) return value.map((item) => omit(item, steps));
  const [step, ...rest] = steps;
  if (typeof value !== "object" || value === null || step === undefined) return value;
  if ("$case" in value) {
    if (value.$case !== step) return value;
    return rest.length === 0 ? undefined : { ...value, value: omit((value as { value?: unknown }).value, rest) };
  }
  const { form, name } = stepOf(step);
  const part = (value as Readonly<Record<string, unknown>>)[name];
  return { ...value, [name]: rest.length > 0 ? omit(part, rest) : form === "plain" ? zeroValue(part) : undefined };
}

/** Parses "name" or "name?". */
function stepOf(step: string): { readonly name: string; readonly form: "plain" | "optional" } {
  return step.endsWith("?") ? { name: step.slice(0, -1), form: "optional" } : { name: step, form: "plain" };
}

/** The value that an absent field decodes to: empty for lists and maps, undefined for messages. */
function zeroValue(part: unknown): unknown {
  if (Array.isArray(part)) return [];
  if (ArrayBuffer.isView(part)) return new Uint8Array(0);
  if (typeof part === "object") return undefined;
  return typeof part === "string" ? "" : typeof part === "number" ? 0 : false;
}
