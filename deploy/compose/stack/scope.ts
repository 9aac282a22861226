// What every part of the making of a stack is given, and Docker's rules for what a stack's things are called.
// It knows no single kind of object.

import { STACK_LABEL } from "../../../proto/model/stack.ts";
import type { Project } from "../load.ts";
import type { Notes } from "../notes.ts";
import { type Named, type Placed, own, placeOf, refusal } from "../place.ts";
import type { Resource } from "../types.ts";

export interface Scope extends Project {
  readonly stack: string;
  /** What cannot be honoured. */
  readonly notes: Notes;
}

type Labels = Readonly<Record<string, string>>;

/** "shop_db", unless it has a name of its own. */
export function fullName({ stack }: Scope, key: string, { name = "" }: Resource = {}): string {
  return name === "" ? `${stack}_${key}` : name;
}

export function stackLabels({ stack }: Scope, labels: Labels | undefined): Labels {
  return { ...labels, [STACK_LABEL]: stack };
}

/** What the word under `key` stands for; undefined when it is not said. Throws InvalidArgument for another word. */
export function choice<K extends string, T>(
  mapping: Placed & { readonly [key in K]?: string | undefined },
  key: K,
  meanings: Readonly<Record<string, T>>,
): T | undefined {
  const written: string = mapping[key] ?? "";
  const meaning = own(meanings, written.toLowerCase());
  if (meaning === undefined && written !== "")
    throw refusal(placeOf(mapping, key), `invalid ${key} "${written}": there are ${Object.keys(meanings).join(", ")}`);
  return meaning;
}

/** Whether a value asks for anything. */
export function isSaid(value: unknown): boolean {
  return typeof value === "object" && value !== null ? Object.keys(value).length > 0 : Boolean(value);
}

/** Notes each of the keys that is said, with the reason why it has no effect. */
export function ignore({ notes }: Scope, mapping: Named<unknown> | undefined, reasons: Labels): void {
  for (const [key, reason] of Object.entries(reasons))
    if (mapping !== undefined && isSaid(mapping[key])) notes.add(placeOf(mapping, key), `${key} is ignored: ${reason}`);
}

type Loose<T> = T extends object ? { readonly [K in keyof T]?: Loose<T[K]> | undefined } : T;

/** `create` of a generated type, which takes undefined for "not said" though its signature does not. */
export function make<T>(
  type: { decode(bytes: Uint8Array): T; create(said: never): unknown },
  said: NoInfer<Loose<T>>,
): T {
  return type.create(said as never) as T;
}
