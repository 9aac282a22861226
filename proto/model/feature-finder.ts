// Describes a feature of stored objects, and detects it in an object.

import type { ServiceSpec } from "../gen/specs.ts";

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

/** A path as a linked list. It is parsed once, because every write to the store follows every path of its kind. */
interface Step {
  readonly name: string;
  readonly form: "plain" | "optional";
  readonly rest: Step | undefined;
}

interface FeaturePath {
  readonly feature: Feature;
  readonly steps: Step | undefined;
}

export class FeatureFinder {
  /** By kind of object. */
  readonly #paths: ReadonlyMap<string, readonly FeaturePath[]>;

  constructor(features: readonly Feature[]) {
    const paths = features.flatMap((feature) =>
      placesOf(feature)
        .flatMap(pathsOf)
        .map(([kind = "", ...steps]) => ({ kind, feature, steps: parseSteps(steps) })),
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

/** Whether the path is set. A path through a list checks each item, and a path through a oneof checks its case. */
function isSet(value: unknown, step: Step | undefined, feature: Feature): boolean {
  if (step === undefined) return true;
  if (Array.isArray(value)) return value.some((item) => isSet(item, step, feature));
  if (typeof value !== "object" || value === null) return false;
  const { form, name, rest } = step;
  if ("$case" in value)
    return value.$case === name && isSet((value as { readonly value?: unknown }).value, rest, feature);
  const part = (value as Readonly<Record<string, unknown>>)[name];
  if (part === undefined) return false;
  if (rest !== undefined) return isSet(part, rest, feature);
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
function omit(value: unknown, step: Step | undefined): unknown {
  if (Array.isArray(value)) return value.map((item) => omit(item, step));
  if (typeof value !== "object" || value === null || step === undefined) return value;
  const { form, name, rest } = step;
  if ("$case" in value) {
    if (value.$case !== name) return value;
    return rest === undefined ? undefined : { ...value, value: omit((value as { value?: unknown }).value, rest) };
  }
  const part = (value as Readonly<Record<string, unknown>>)[name];
  return { ...value, [name]: rest !== undefined ? omit(part, rest) : form === "plain" ? zeroValue(part) : undefined };
}

/** Each step is "name" or "name?". */
function parseSteps([step, ...rest]: readonly string[]): Step | undefined {
  if (step === undefined) return undefined;
  return { name: step.replace(/\?$/, ""), form: step.endsWith("?") ? "optional" : "plain", rest: parseSteps(rest) };
}

/** The value that an absent field decodes to: empty for lists and maps, undefined for messages. */
function zeroValue(part: unknown): unknown {
  if (Array.isArray(part)) return [];
  if (ArrayBuffer.isView(part)) return new Uint8Array(0);
  if (typeof part === "object") return undefined;
  return typeof part === "string" ? "" : typeof part === "number" ? 0 : false;
}
