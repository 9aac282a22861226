// Builds the flags that the field table (proto/fields) describes completely.

import { Option } from "commander";
import { type Setting, settings } from "../../../../proto/fields/sections.ts";
import { fromItems, itemsOf, typeOf } from "../../../../proto/fields/values.ts";
import type { Flag, ListFlag } from "./types.ts";

export const PLAIN_FLAGS: readonly (Flag | ListFlag)[] = settings("flag").map((setting) =>
  typeOf(setting.row).isList === true ? listFlag(setting) : valueFlag(setting),
);

function valueFlag({ name: flag, row, set }: Setting): Flag {
  const type = typeOf(row);
  const { long = flag } = new Option(flag);
  return {
    flag,
    help: "help" in row ? row.help : "",
    choices: type.words && Object.keys(type.words),
    set: (spec, text) => set(spec, type.parse(text, long, row), long),
  };
}

function listFlag({ name: flag, row, get, set }: Setting): ListFlag {
  const type = typeOf(row);
  const { long = flag, short } = new Option(flag);
  const { help = "", item = "an item" } = "help" in row ? row : {};
  // An affinity rule has several spellings, so the value of its -rm flag is parsed too.
  const keyOf = (text: string): unknown => (row.type === "affinities" ? type.parse(text, long, row) : text);
  return {
    name: long.slice("--".length),
    short,
    help,
    one: item,
    parse: (text) => [type.parse(text, long, row)],
    get: (spec) => itemsOf(row, get(spec)),
    set: (spec, items) => set(spec, fromItems(row, items), long),
    ...(row.type === "map"
      ? { removedBy: "its key", key: ([key]: readonly [string, string]) => key }
      : {
          key: (each) => type.print(each),
          matches: (each, text) => type.print(each) === keyOf(text),
        }),
  };
}
