// Lets decoded objects share equal fields, as those that a leader creates do. Every encoded task has its own copy of
// the specification, which would otherwise take most of the memory of a follower or a restarted manager.

import type { NormalizedServiceSpec, NormalizedTask } from "../../../proto/model/objects.ts";
import type { KindAndObject } from "./events.ts";
import type { ReadsByKind } from "./tx.ts";

type Fields = Record<string, unknown>;

/** Returns a function for the objects of one log entry or snapshot. Its result always equals its argument. */
export function fieldSharing({ services, tasks }: ReadsByKind): (decoded: KindAndObject) => KindAndObject {
  const siblings = new Map<string, NormalizedTask>();
  const specs = new Map<string, NormalizedServiceSpec>();
  const withSpec = <T extends { readonly spec: NormalizedServiceSpec }>(object: T, key: string): T => {
    const spec = specs.get(key);
    if (isEqual(object.spec, spec)) return { ...object, spec };
    specs.set(key, object.spec);
    return object;
  };
  return (decoded) => {
    if (decoded.kind === "service")
      return { ...decoded, object: withSpec(decoded.object, `${decoded.object.id}/${decoded.object.revision}`) };
    if (decoded.kind === "revision")
      return { ...decoded, object: withSpec(decoded.object, `${decoded.object.serviceId}/${decoded.object.number}`) };
    if (decoded.kind !== "task") return decoded;
    const { id, serviceId, specVersion } = decoded.object;
    const key = `${serviceId}/${specVersion}`;
    const similar = tasks.get(id) ?? siblings.get(key) ?? { spec: services.get(serviceId)?.spec.task };
    const object = withFieldsOf(decoded.object, similar);
    siblings.set(key, object);
    return { kind: "task", object };
  };
}

function withFieldsOf(task: NormalizedTask, similar: Readonly<Fields>): NormalizedTask {
  const shared: Fields = { ...task };
  for (const key in shared) if (isEqual(shared[key], similar[key])) shared[key] = similar[key];
  return shared as NormalizedTask;
}

/** Unlike `isDeepStrictEqual`, this compares the order of a map's keys, which determines its encoding. */
function isEqual(a: unknown, b: unknown): boolean {
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return Object.is(a, b);
  if (Array.isArray(a)) return Array.isArray(b) && a.length === b.length && a.every((item, at) => isEqual(item, b[at]));
  const keys = Object.keys(b);
  let count = 0;
  for (const key in a) {
    if (key !== keys[count] || !isEqual((a as Fields)[key], (b as Fields)[key])) return false;
    count += 1;
  }
  return count === keys.length;
}
