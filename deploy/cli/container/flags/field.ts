// Flags that each map to one field of a Docker API request, and their value parsers.

import { type Command, Option } from "commander";
import { NS_PER_MS, parseBytes, parseDuration } from "../../../../proto/base/units.ts";
import { collect, labelsOf, validatedBy, parseIntegerFlag } from "../../options.ts";

/** Parses a flag's value. Throws InvalidArgument. */
export type FlagParser = ((text: string) => unknown) | { readonly many: (texts: readonly string[]) => unknown };

/** Without a parser, the value is passed on unchanged. */
export type FieldFlag = readonly [flag: string, field: string, help: string, read?: FlagParser];

export function addFieldFlags(command: Command, flags: readonly FieldFlag[]): Command {
  for (const [flag, , help, read] of flags) {
    if (read === undefined) command.option(flag, help);
    else if ("many" in read)
      command.option(
        flag,
        help,
        collectIf((text) => read.many([text])),
      );
    else command.option(flag, help, validatedBy(read));
  }
  return command;
}

/** Like `collect`, but validates each value with `read`. */
export function collectIf(read: (text: string) => unknown): typeof collect {
  return (text, previous) => collect(validatedBy(read)(text), previous);
}

/** Returns the fields for the flags that were given. */
export function fieldsOf(flags: readonly FieldFlag[], given: object): Readonly<Record<string, unknown>> {
  const entries = flags.flatMap(([flag, field, , read]): [string, unknown][] => {
    const value: unknown = Reflect.get(given, new Option(flag).attributeName());
    if (value === undefined) return [];
    if (read === undefined) return [[field, value]];
    return [[field, "many" in read ? read.many(value as string[]) : read(value as string)]];
  });
  return Object.fromEntries(entries);
}

export const TEXTS: FlagParser = { many: (texts) => texts };
export const PAIRS: FlagParser = { many: labelsOf };

export function each(read: (text: string) => unknown): FlagParser {
  return { many: (texts) => texts.map(read) };
}

export function integer(min: number, max: number = 2 ** 31 - 1): (text: string) => number {
  return (text) => parseIntegerFlag(text, { flag: "this flag", min, max });
}

export function bytesOrUnlimited(text: string): number {
  return text === "-1" ? -1 : parseBytes(text);
}

export function nanoseconds(text: string): number {
  return Math.round(parseDuration(text) * NS_PER_MS);
}
