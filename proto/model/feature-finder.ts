// Describes a feature of stored objects, and detects it in an object.

import type { ServiceSpec, TaskSpec } from "../gen/specs.ts";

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
  /** The same for a task spec, which `onNodes` needs. */
  readonly isUsedByTask?: (spec: TaskSpec) => boolean;
  /**
   * What happens while the feature cannot be stored:
   * - "refuse": the write fails with an error.
   * - "leave out": the fields are omitted until something else needs their level, so they never prevent a downgrade.
   * - "leave out at first": the fields are omitted until every manager supports them. Storing them prevents a
   *   downgrade.
   * - "store": the fields never prevent a downgrade. Either they are temporary and their writer keeps older managers
   *   out meanwhile, or an older manager may drop them.
   */
  readonly otherwise: "refuse" | "leave out" | "leave out at first" | "store";
  /** Tasks that use it are scheduled only on nodes that support its level. */
  readonly onNodes?: boolean;
}

/** The paths at which specs occur in stored objects, each starting with the object's kind. */
const SERVICE_SPECS: readonly (readonly string[])[] = [
  ["service", "spec"],
  ["service", "previousSpec"],
  ["service", "workingSpec"],
  ["revision", "spec"],
  ["deploymentStep", "service"],
  ["deploymentStep", "specBefore"],
];
const SPEC_PATHS: Readonly<Record<string, readonly (readonly string[])[]>> = {
  ServiceSpec: SERVICE_SPECS,
  TaskSpec: [["task", "spec"], ...SERVICE_SPECS.map((path) => [...path, "task"])],
};

/** A path as a linked list. */
interface Step {
  readonly name: string;
  readonly form: "plain" | "optional";
  readonly rest: Step | undefined;
}

interface FeaturePath {
  readonly feature: Feature;
  readonly steps: Step | undefined;
}

/** Paths merged by prefix, because every write to the store follows every path of its kind. */
interface PathTree {
  /** The paths with at most one step left. */
  readonly leaves: readonly FeaturePath[];
  readonly branches: readonly { readonly name: string; readonly tree: PathTree }[];
}

export class FeatureFinder {
  readonly #features: readonly Feature[];
  /** By kind of object. */
  readonly #paths: ReadonlyMap<string, readonly FeaturePath[]>;
  readonly #trees: ReadonlyMap<string, PathTree>;

  constructor(features: readonly Feature[]) {
    const paths = features.flatMap((feature) =>
      placesOf(feature)
        .flatMap(pathsOf)
        .map(([kind = "", ...steps]) => ({ kind, feature, steps: parseSteps(steps) })),
    );
    this.#paths = Map.groupBy(paths, ({ kind }) => kind);
    this.#trees = new Map([...this.#paths].map(([kind, ofKind]) => [kind, treeOf(ofKind)]));
    this.#features = features;
  }

  /** The distinct features that the object uses. Costs nothing for kinds that have no new features. */
  in(kind: string, object: object): readonly Feature[] {
    const tree = this.#trees.get(kind);
    const found: Feature[] = [];
    if (tree !== undefined) collect(object, tree, found);
    return found.length <= 1 ? found : this.#features.filter((feature) => found.includes(feature));
  }

  /** Returns the object without the feature's fields. */
  without<T extends object>(kind: string, object: T, feature: Feature): T {
    const paths = this.#paths.get(kind)?.filter((path) => path.feature === feature) ?? [];
    return paths.reduce((rest, { steps }) => omit(rest, steps) as T, object);
  }
}

function placesOf({ fields, isUsedBy, isUsedByTask, word }: Feature): readonly string[] {
  if (isUsedBy !== undefined) return ["ServiceSpec"];
  if (isUsedByTask !== undefined) return ["TaskSpec"];
  return word === undefined ? fields : [word.list];
}

/** Expands a listed field into its paths, each an object kind followed by field names. */
export function pathsOf(field: string): readonly (readonly string[])[] {
  const [message = "", ...steps] = field.split(".");
  const paths = SPEC_PATHS[message] ?? [[message.charAt(0).toLowerCase() + message.slice(1)]];
  return paths.map((prefix) => [...prefix, ...steps]);
}

function treeOf(paths: readonly FeaturePath[]): PathTree {
  const longer = paths.flatMap(({ feature, steps }) =>
    steps?.rest ? { name: steps.name, feature, steps: steps.rest } : [],
  );
  return {
    leaves: paths.filter(({ steps }) => steps?.rest === undefined),
    branches: [...Map.groupBy(longer, ({ name }) => name)].map(([name, rest]) => ({ name, tree: treeOf(rest) })),
  };
}

/** Adds the features whose paths are set. A path through a list checks each item, and one through a oneof its case. */
function collect(value: unknown, tree: PathTree, found: Feature[]): void {
  if (typeof value !== "object" || value === null) return;
  if (Array.isArray(value)) {
    for (const item of value) collect(item, tree, found);
    return;
  }
  const fields = value as Readonly<Record<string, unknown>>;
  const { $case } = fields;
  for (const { feature, steps } of tree.leaves) {
    const isUsed =
      steps === undefined || ($case === undefined ? isSet(fields[steps.name], steps, feature) : $case === steps.name);
    if (isUsed && !found.includes(feature)) found.push(feature);
  }
  for (const branch of tree.branches)
    if ($case === undefined) collect(fields[branch.name], branch.tree, found);
    else if ($case === branch.name) collect(fields["value"], branch.tree, found);
}

function isSet(part: unknown, { form }: Step, feature: Feature): boolean {
  if (part === undefined) return false;
  const { isUsedBy, isUsedByTask, word } = feature;
  if (isUsedBy !== undefined) return isUsedBy(part as ServiceSpec);
  if (isUsedByTask !== undefined) return isUsedByTask(part as TaskSpec);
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
