// The context and helpers shared by all parts of the stack conversion, including Docker's naming rules for the objects
// of a stack.

import { asWarning } from "../../../../proto/base/warning.ts";
import type { Privilege } from "../../../../proto/model/service/privileges.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import type { Project } from "../load.ts";
import type { Notes, Obstacles } from "../notes.ts";
import { type Named, type Located, own, locationOf, errorAt } from "../location.ts";
import type { Resource } from "../types.ts";
import { attempt } from "../read-context.ts";

export interface StackScope extends Project {
  readonly stack: string;
  /** Warnings about ignored settings. */
  readonly notes: Notes;
  readonly obstacles: Obstacles;
  readonly allowed: readonly Privilege[];
}

type Labels = Readonly<Record<string, string>>;

const SERVICE_NAME_MAX = 63;

/** The name with the stack prefix ("shop_db"), unless the resource sets its own name. */
export function fullName({ model, reading, stack }: StackScope, key: string, resource?: Resource): string {
  const name = resource?.name || `${stack}_${key}`;
  const isService = resource === undefined && own(model.services, key) !== undefined;
  if (!reading.isUp || !isService || name.length <= SERVICE_NAME_MAX) return name;
  // Compose has no such limit. The key remains the service's DNS name.
  const hash = Buffer.from(key)
    .reduce((sum, byte) => (sum * 131 + byte) % 2 ** 32, 0)
    .toString(36);
  return `${stack}_${key.slice(0, SERVICE_NAME_MAX - `${stack}_-${hash}`.length)}-${hash}`;
}

export function stackLabels({ stack }: StackScope, labels: Labels | undefined): Labels {
  return { ...labels, [STACK_LABEL]: stack };
}

/**
 * Looks up the value of `key` in `meanings`. Returns undefined if it is unset, and throws InvalidArgument if it is
 * unknown.
 */
export function choice<K extends string, T>(
  mapping: Located & { readonly [key in K]?: string | undefined },
  key: K,
  meanings: Readonly<Record<string, T>>,
): T | undefined {
  const written: string = mapping[key] ?? "";
  const meaning = own(meanings, written.toLowerCase());
  if (meaning === undefined && written !== "")
    throw errorAt(
      locationOf(mapping, key),
      `invalid ${key} "${written}": valid values are ${Object.keys(meanings).join(", ")}`,
    );
  return meaning;
}

/** After an obstacle, converts an empty mapping instead, so that the rest of the project can still be checked. */
export function orDefault<M extends Located, T>(
  { reading }: StackScope,
  mapping: M,
  convert: (mapping: Partial<M>) => T,
): T {
  return attempt(reading, () => convert(mapping)) ?? convert({});
}

/** Leaves out the items that are obstacles. */
export function convertEach<T, U>({ reading }: StackScope, items: readonly T[], convert: (item: T) => U): U[] {
  return items.flatMap((item) => attempt(reading, () => [convert(item)]) ?? []);
}

/** Whether a value is set and not empty, zero or false. */
export function isSet(value: unknown): boolean {
  return typeof value === "object" && value !== null ? Object.keys(value).length > 0 : Boolean(value);
}

/** Adds a warning for each of these keys that is set, with the reason why it has no effect. */
export function warnIgnored({ notes }: StackScope, mapping: Named<unknown> | undefined, reasons: Labels): void {
  for (const [key, reason] of Object.entries(reasons))
    if (mapping !== undefined && isSet(mapping[key]))
      notes.add(locationOf(mapping, key), asWarning("compose-hint-ignored", `${key} is ignored: ${reason}`));
}

/** Like `warnIgnored`, for keys that change what a service does. The deploy needs `--ignore` for them. */
export function loseIgnored({ reading }: StackScope, mapping: Named<unknown> | undefined, reasons: Labels): void {
  for (const [setting, reason] of Object.entries(reasons))
    if (mapping !== undefined && isSet(mapping[setting]))
      reading.losses.add(locationOf(mapping, setting), { setting, message: `${setting} is ignored: ${reason}` });
}

type Loose<T> = T extends object ? { readonly [K in keyof T]?: Loose<T[K]> | undefined } : T;

/** Calls `create` of a generated type, which accepts undefined for unset fields although its signature does not. */
export function createMessage<T>(
  type: { decode(bytes: Uint8Array): T; create(values: never): unknown },
  values: NoInfer<Loose<T>>,
): T {
  return type.create(values as never) as T;
}
