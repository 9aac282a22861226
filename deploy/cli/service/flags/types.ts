// Types for the flags of `service create` and `service update`.

import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";

/** The parsed flags, as commander returns them: values by camel-cased long name. */
export type FlagValues = Readonly<Record<string, unknown>>;

export type FlagCommand = "create" | "update";

export type ShellEnv = Readonly<Record<string, string | undefined>>;

/** A flag that sets one value. Without a `<value>` it is a switch, whose value is "true" or "false". */
export interface Flag {
  /** In commander's syntax: "--limit-cpu <decimal>". */
  readonly flag: string;
  readonly help: string;
  /** The values offered by shell completion. */
  readonly choices?: readonly string[] | undefined;
  /** Every occurrence is applied, instead of only the last. */
  readonly isRepeatable?: boolean;
  /** Checks a value while the flags are parsed. By default, `set` is tried on a sample spec. */
  readonly check?: (value: string) => void;
  readonly set: (spec: NormalizedServiceSpec, value: string) => NormalizedServiceSpec;
}

/** A repeatable flag: `--env` at create, `--env-add` and `--env-rm` at update. */
export interface ListFlag<T = unknown> {
  readonly name: string;
  readonly short?: string | undefined;
  readonly help: string;
  /** Names one item, with its article: "a published port". */
  readonly one: string;
  /** What the -rm flag takes, if not the complete item: "its target port". */
  readonly removedBy?: string;
  /** The value's type in the help. Default: "list". */
  readonly type?: string;
  parse(text: string, shell: ShellEnv): readonly T[];
  get(spec: NormalizedServiceSpec): readonly T[];
  set(spec: NormalizedServiceSpec, items: readonly T[]): NormalizedServiceSpec;
  /** An item replaces an earlier one with the same key. */
  key(item: T): string;
  /** Whether the value of the -rm flag refers to the item. By default, the value is compared with the key. */
  matches?(item: T, text: string): boolean;
  /** Instead of `matches`, if one kind of match beats another. */
  select?(items: readonly T[], text: string): readonly T[];
  /** Throws InvalidArgument for an invalid value of the -rm flag. */
  checkRemoval?(text: string): void;
}
