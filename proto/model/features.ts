// What is new in the stored objects since the first release, feature by feature, and how it is found in an object. The store asks at every
// write (manager/store/transaction.ts); a test holds this list against the .proto files, so that no new field is forgotten.

import { HOST_GATEWAY } from "./host-name.ts";
import { LEVEL } from "./levels.ts";

export interface Feature {
  /** The lowest level that knows it. */
  readonly level: number;
  /** Begins the sentence for who cannot have it yet: "service create --init". */
  readonly what: string;
  /**
   * Where it is stored: a message and the way from there in the words of the code, "Node.status.reason" or "TaskSpec.container.runtime".
   * TaskSpec and ServiceSpec stand for wherever such a spec is stored. What is `optional` in the .proto ends in "?": "TaskSpec.container.init?",
   * messages too. A new kind of object is its name alone: "Secret". Empty: no field is new, but what one may say; its writer calls `tx.require`.
   */
  readonly fields: readonly string[];
  /** In place of fields: a new word in an old text or list of texts. Only for what is refused. */
  readonly word?: { readonly list: string; readonly pattern: RegExp };
  /**
   * While it may not be stored: the write is refused with a sentence, or the fields are left out of it. What is "leave out" never closes
   * the way back to an older program: it is stored once something else needs its level. What is "leave out at first" is stored, and closes
   * that way, as soon as every manager knows it. What is "store" is temporary and never closes it: its writer keeps older managers out meanwhile.
   */
  readonly otherwise: "refuse" | "leave out" | "leave out at first" | "store";
  /** Tasks that have it go only to nodes of its level. */
  readonly onNodes?: boolean;
}

/** Nodes that do not know it go by the name of the image. */
export const IMAGE_DIGEST: Feature = {
  level: 2,
  what: "an image by its digest",
  fields: ["TaskSpec.container.imageDigest?", "TaskSpec.placement.imagePlatforms"],
  otherwise: "leave out at first",
};

/** Nodes that do not know them are sent none. */
export const REGISTRY_LOGINS: Feature = {
  level: 2,
  what: "a login that the cluster keeps",
  fields: ["RegistryCredential"],
  otherwise: "refuse",
};

/** Nodes that do not know them are sent one login for each registry. */
export const SERVICE_LOGINS: Feature = {
  level: 3,
  what: "a login for one service",
  fields: ["RegistryCredential.serviceId", "RegistryCredential.deploymentId", "RegistryCredential.state"],
  otherwise: "refuse",
};

/** Nodes that do not know it are not told of it. */
export const REDIS: Feature = { level: 2, what: "a Redis", fields: ["RedisSetting"], otherwise: "refuse" };

const STACKS: Feature = {
  level: 2,
  what: "deploying or removing a stack",
  fields: ["Deployment", "DeploymentStep", "Service.jobStatus.halted"],
  otherwise: "refuse",
};

/** Nodes that do not know them take them for tasks of no service, and know them by their first name alone. */
const ATTACHMENTS: Feature = {
  level: 2,
  what: "a container on a network of the cluster",
  fields: ["Attachment"],
  otherwise: "refuse",
};

const WEBHOOKS: Feature = {
  level: 2,
  what: "a webhook",
  fields: ["Webhook", "Alert", "WebhookMessage"],
  otherwise: "refuse",
};

const NEARLY_FULL: Feature = {
  level: 2,
  what: "a node whose disk is nearly full",
  fields: ["Node.description.diskNearlyFull"],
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
  what: "host-gateway as the address of a host",
  fields: [],
  word: { list: "TaskSpec.container.hosts", pattern: HOST_GATEWAY },
  otherwise: "refuse",
  onNodes: true,
};

const REDIS_LOGS: Feature = {
  level: 2,
  what: "the log driver redis",
  fields: [],
  word: { list: "TaskSpec.container.logDriver", pattern: /^redis$/ },
  otherwise: "refuse",
  onNodes: true,
};

/** Older nodes report no volumes and ignore `Task.volumes`; their homes are derived from their tasks. */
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

/** One that is asked for by name (`tx.allows`, `tx.require`) is a constant of its own, and stands here too. */
export const FEATURES: readonly Feature[] = [
  IMAGE_DIGEST,
  REGISTRY_LOGINS,
  SERVICE_LOGINS,
  REDIS,
  FILES,
  GATEWAY_HOSTS,
  REDIS_LOGS,
  STACKS,
  NEARLY_FULL,
  WEBHOOKS,
  ATTACHMENTS,
  RESTORE_HOLD,
  VOLUME_HOMES,
  VOLUME_POLICY,
  HOST_ANSWERS,
  LOCAL_IMAGE,
  STANDBYS,
  WORKING_SPEC,
];

/** Where specs are in the stored objects, by kind. */
const PLACES: Readonly<Record<string, readonly (readonly string[])[]>> = {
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

interface Place {
  readonly feature: Feature;
  readonly steps: readonly string[];
}

export class FeatureFinder {
  /** By kind of object. */
  readonly #places: ReadonlyMap<string, readonly Place[]>;

  constructor(features: readonly Feature[]) {
    const places = features.flatMap((feature) =>
      (feature.word === undefined ? feature.fields : [feature.word.list])
        .flatMap(placesOf)
        .map(([kind = "", ...steps]) => ({ kind, feature, steps })),
    );
    this.#places = Map.groupBy(places, ({ kind }) => kind);
  }

  /** Those that the object has, each once. Costs nothing for kinds in which nothing is new. */
  in(kind: string, object: object): readonly Feature[] {
    const found =
      this.#places.get(kind)?.filter(({ feature, steps }) => isSaid(object, steps, feature.word?.pattern)) ?? [];
    return found.length === 0 ? [] : [...new Set(found.map(({ feature }) => feature))];
  }

  /** The object as it is without the feature. */
  without<T extends object>(kind: string, object: T, feature: Feature): T {
    const places = this.#places.get(kind)?.filter((place) => place.feature === feature) ?? [];
    return places.reduce((rest, { steps }) => omit(rest, steps) as T, object);
  }
}

/** From a field as it is listed to the ways that lead there: the kind of object, then names. */
export function placesOf(field: string): readonly (readonly string[])[] {
  const [message = "", ...steps] = field.split(".");
  const places = PLACES[message] ?? [[message.charAt(0).toLowerCase() + message.slice(1)]];
  return places.map((place) => [...place, ...steps]);
}

export const features: FeatureFinder = new FeatureFinder(FEATURES);

/** What a node must know to run a task with this spec. */
export function levelForTask(spec: object, finder: FeatureFinder = features): number {
  const needed = finder.in("task", { spec }).filter((feature) => feature.onNodes === true);
  return Math.min(LEVEL, Math.max(1, ...needed.map((feature) => feature.level)));
}

/** Whether something is said there. A way through a list leads to each of its items, one through a oneof to its case. */
function isSaid(value: unknown, steps: readonly string[], word?: RegExp): boolean {
  const [step, ...rest] = steps;
  if (step === undefined) return true;
  if (Array.isArray(value)) return value.some((item) => isSaid(item, steps, word));
  if (typeof value !== "object" || value === null) return false;
  if ("$case" in value)
    return value.$case === step && isSaid((value as { readonly value?: unknown }).value, rest, word);
  const { form, name } = stepOf(step);
  const part = (value as Readonly<Record<string, unknown>>)[name];
  if (part === undefined) return false;
  if (rest.length > 0) return isSaid(part, rest, word);
  if (word !== undefined) return [part as string | readonly string[]].flat().some((text) => word.test(text));
  return form === "optional" || !isDefault(part);
}

function isDefault(part: unknown): boolean {
  if (Array.isArray(part) || ArrayBuffer.isView(part)) return (part as { readonly length: number }).length === 0;
  return typeof part === "object" && part !== null ? Object.keys(part).length === 0 : !part;
}

/** The same, saying nothing there. */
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
  return { ...value, [name]: rest.length > 0 ? omit(part, rest) : form === "plain" ? blank(part) : undefined };
}

/** "name?" */
function stepOf(step: string): { readonly name: string; readonly form: "plain" | "optional" } {
  return step.endsWith("?") ? { name: step.slice(0, -1), form: "optional" } : { name: step, form: "plain" };
}

/** What an absent field reads as: lists and maps are empty, messages are not there. */
function blank(part: unknown): unknown {
  if (Array.isArray(part)) return [];
  if (ArrayBuffer.isView(part)) return new Uint8Array(0);
  if (typeof part === "object") return undefined;
  return typeof part === "string" ? "" : typeof part === "number" ? 0 : false;
}
