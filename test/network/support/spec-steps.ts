// Turns a list of changes into the specifications that a service has one after the other. Paths are dotted, with the names of the generated
// code and an index for each list: "task.container.mounts.0.target".

import { ServiceSpec } from "../../../proto/gen/specs.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../proto/model/objects.ts";

/** By path. */
export type Values = Readonly<Record<string, unknown>>;

export interface Change {
  readonly path: string;
  readonly value: unknown;
  /** What has to change with it for the specification to be valid, or for the change to take effect. */
  readonly with?: Values;
  /** No update may make this change. Later changes do not build on it. */
  readonly isRefused?: boolean;
  /** The service publishes no port after it. */
  readonly isUnpublished?: boolean;
}

export interface Step extends Change {
  readonly before: NormalizedServiceSpec;
  readonly after: NormalizedServiceSpec;
}

export function specWith(values: Values, from: object = {}): NormalizedServiceSpec {
  const partial = Object.entries(values).reduce<unknown>(
    (spec, [path, value]) => set(spec, path.split("."), value),
    from,
  );
  return normalizeServiceSpec(ServiceSpec.fromPartial(partial as ServiceSpec));
}

export function stepsOf(first: NormalizedServiceSpec, changes: readonly Change[]): readonly Step[] {
  let current = first;
  return changes.map((change) => {
    const before = current;
    const after = specWith({ ...change.with, [change.path]: change.value }, before);
    if (change.isRefused !== true) current = after;
    return { ...change, before, after };
  });
}

export function valueAt(spec: NormalizedServiceSpec, path: string): unknown {
  return path.split(".").reduce<unknown>((part, name) => (part as Values | undefined)?.[name], spec);
}

function set(part: unknown, [name, ...rest]: readonly string[], value: unknown): unknown {
  if (name === undefined) return value;
  const inner = set((part as Values | undefined)?.[name], rest, value);
  const copy = /^\d+$/.test(name) ? [...((part ?? []) as readonly unknown[])] : { ...(part as Values | undefined) };
  return Object.assign(copy, { [name]: inner });
}
