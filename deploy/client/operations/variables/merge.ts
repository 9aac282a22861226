// Applies the difference between two renderings of a stack to the stack as it runs, which keeps everything else.

import { equalValues } from "../../../../proto/base/equal.ts";
import type { StackFile, StackService, StackSpec } from "../../../../proto/gen/stacks.ts";

export interface Versions<T> {
  readonly before: T;
  readonly after: T;
  readonly current: T;
}

type Fields = Readonly<Record<string, unknown>>;

/** Their elements mean nothing apart. */
const ORDERED_LISTS: ReadonlySet<string> = new Set(["command", "args", "test"]);
/** The managers may store their elements in another form than the files have. */
const NORMALIZED_LISTS: ReadonlySet<string> = new Set(["routes", "ports", "mounts", "schedules"]);
/** The fields that tell the elements of a list apart, such as mounts, ports and routes. */
const IDENTITY = [
  "name",
  "target",
  "source",
  "env",
  "hosts",
  "path",
  "targetPort",
  "protocol",
  "volume",
  "destination",
];

/** A service that does not run is not created. */
export function mergeStack({ after, before, current }: Versions<StackSpec>): StackSpec {
  const services = current.services.map((service): StackService => {
    const [from, to] = [before, after].map((each) =>
      each.services.find(({ spec }) => spec?.name === service.spec?.name),
    );
    return from === undefined || to === undefined ? service : merge({ before: from, after: to, current: service });
  });
  const files = (kind: "secrets" | "configs"): readonly StackFile[] =>
    merge({ before: before[kind], after: after[kind], current: current[kind] }).map((file) =>
      file.data.length === 0 ? file : { ...file, keepsContent: undefined, version: undefined },
    );
  const networks = merge({ before: before.networks, after: after.networks, current: current.networks });
  return { ...current, services, networks, secrets: files("secrets"), configs: files("configs") };
}

function merge<T>(versions: Versions<T>, key = ""): T {
  const { after, before, current } = versions;
  if (equalValues(before, after)) return current;
  if (equalValues(before, current) || ORDERED_LISTS.has(key)) return after;
  if (Array.isArray(before) && Array.isArray(after) && Array.isArray(current))
    return mergeList({ before, after, current }, key) as T;
  if (!isMessage(before) || !isMessage(after) || !isMessage(current)) return after;
  if (after["$case"] !== before["$case"] || after["$case"] !== current["$case"]) return after;
  const keys = new Set([before, after, current].flatMap((each) => Object.keys(each)));
  const entries = [...keys].map((name) => [
    name,
    merge({ before: before[name], after: after[name], current: current[name] }, name),
  ]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined)) as T;
}

function mergeList({ after, before, current }: Versions<readonly unknown[]>, key: string): readonly unknown[] {
  const identityOf = (element: unknown): string => {
    if (typeof element === "string" && key === "env") return element.replace(/=.*/s, "");
    const fields = isMessage(element) ? IDENTITY.map((name) => element[name] || undefined) : [];
    return JSON.stringify(fields.some((field) => field !== undefined) ? fields : element);
  };
  const [from, to] = [Map.groupBy(before, identityOf), Map.groupBy(after, identityOf)];
  const present = new Set(current.map(identityOf));
  // An unknown element stands for a missing one in its place.
  const had = Map.groupBy(current, (element, index) => {
    const [identity, other] = [identityOf(element), identityOf(before[index] ?? element)];
    const isInPlace = NORMALIZED_LISTS.has(key) && before.length === current.length;
    return isInPlace && !from.has(identity) && !present.has(other) ? other : identity;
  });
  const changed = (identity: string): boolean => !equalValues(from.get(identity), to.get(identity));
  const identities = new Set([...had.keys(), ...to.keys()]);
  const merged = [...identities].flatMap((identity) => {
    const [old = [], wanted = [], running = []] = [from, to, had].map((groups) => groups.get(identity));
    if (!changed(identity)) return running;
    const isSingle = [old, wanted, running].every(({ length }) => length === 1);
    if (isSingle) return [merge({ before: old[0], after: wanted[0], current: running[0] })];
    return wanted;
  });
  // A deploy from files sorts them, and another order would replace the tasks again.
  return key === "env" ? (merged as string[]).sort() : merged;
}

function isMessage(value: unknown): value is Fields {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !(value instanceof Uint8Array);
}
