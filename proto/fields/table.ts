// The shape of the field table. Each message of a service spec has a section, and each of its fields a row that says how the CLI,
// Docker's API, stack files and `inspect --pretty` handle it. A missing row, column or custom function fails the type check.
//
// Rows are plain literals (`as const`), because the front ends derive their types from them.

import type { DEFAULTS } from "../model/defaults.ts";
import type { NormalizedServiceSpec } from "../model/objects.ts";
import type { TypeFor, TypeName, ValueOptions } from "./values.ts";

/**
 * A column that holds no flag or key:
 * - "custom": the front end has code for this field, and does not compile without it.
 * - "parent": the code for the enclosing message handles it.
 * - null: the front end does not have this field.
 */
type Marker = "custom" | "parent" | null;

type FlagColumn =
  | { readonly flag: Marker }
  | {
      /** In commander's syntax: "-u, --user <string>". */
      readonly flag: `-${string}`;
      readonly help: string;
      /** For a list, names one item in the help of the -add and -rm flags: "a DNS option". */
      readonly item?: string;
    };

interface Columns<Key> {
  /** The key in the section's object of Docker's JSON. Dots separate nested keys. */
  readonly docker: Key;
  /** `inspect` shows the key but Docker's API does not read it, so an update through that API keeps the stored value. */
  readonly outputOnly?: true;
  /** The path below the service in a stack file. "x-tsswarm.KEY" defines a key of that extension. */
  readonly compose: Key;
  /** The label in `service inspect --pretty`. */
  readonly pretty: Key;
}

type NumericDefault = {
  [K in keyof typeof DEFAULTS]: (typeof DEFAULTS)[K] extends number ? K : never;
}[keyof typeof DEFAULTS];

interface TypedColumns<Type> extends Columns<string | null>, Pick<ValueOptions, "range"> {
  readonly type: Type;
  /** The key of DEFAULTS that applies when the field is unset. Docker's JSON shows it, and the API and stack files store it as unset. */
  readonly default?: NumericDefault;
  /** Docker's API and stack files treat 0 as unset. */
  readonly zeroIsUnset?: true;
  /** Docker's JSON has the key even when the field is unset. */
  readonly always?: true;
}

export type TypedRow<Type extends TypeName = TypeName> = FlagColumn & TypedColumns<Type>;

/** "nested" is a message with its own section. It has no flag, and counts as "custom" in the other columns. */
type Row<Value> =
  | TypedRow<TypeFor<Value>>
  | (Columns<Marker> & { readonly flag: Marker; readonly type?: never })
  | "nested";

export type Rows<Message> = { readonly [K in keyof Message]-?: Row<NonNullable<Message[K]>> };

export interface Section<Message, R extends Rows<Message>> {
  readonly rows: R;
  /** The message with no field set. */
  readonly empty: Message;
  readonly get: (spec: NormalizedServiceSpec) => Message | undefined;
  /** Throws FailedPrecondition, naming the flag or key `name`, if this service cannot have the setting. */
  readonly set: (spec: NormalizedServiceSpec, change: Partial<Message>, name?: string) => NormalizedServiceSpec;
}

export type Column = "flag" | "docker" | "compose" | "pretty";

/** The fields for which a front end must supply code. */
export type CustomKey<R, C extends Column> = {
  [K in keyof R]: R[K] extends Readonly<Record<C, "custom">> | (C extends "flag" ? never : "nested") ? K : never;
}[keyof R];

/** The values that a reader must supply itself. It may supply others too, which apply unless the row's key is present. */
export type CustomValues<Message, R, C extends Column> = Partial<Message> & {
  readonly [K in Exclude<CustomKey<R, C>, C extends "docker" ? OutputOnlyKey<R> : never> & keyof Message]: Message[K];
};

type OutputOnlyKey<R> = { [K in keyof R]: R[K] extends { readonly outputOnly: true } ? K : never }[keyof R];

/** A row whose column holds a flag, key or label, so that the front end can handle it from the table alone. */
export interface PlainField {
  /** The field's name in its message. */
  readonly key: string;
  readonly row: TypedRow;
  /** The content of the column. */
  readonly name: string;
}

export function typedRows(rows: object): readonly (readonly [key: string, row: TypedRow])[] {
  return (Object.entries(rows) as [string, TypedRow | "nested"][]).flatMap(([key, row]) =>
    row !== "nested" && "type" in row ? [[key, row] as const] : [],
  );
}

export function plainFields(rows: object, column: Column): readonly PlainField[] {
  return typedRows(rows).flatMap(([key, row]) => {
    const name = row[column];
    return name === null || name === "custom" || name === "parent" ? [] : [{ key, row, name }];
  });
}
