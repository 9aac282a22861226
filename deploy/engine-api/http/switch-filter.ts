// Filters that are on or off, which clients write as true, false, 1 or 0.

import { SwarmError } from "../../../proto/base/errors.ts";
import type { Filter } from "../../../proto/gen/control.ts";

/** Takes one out of the others; undefined: it is not among them. Throws InvalidArgument. */
export function takeSwitch(
  filters: readonly Filter[],
  key: string,
): { readonly isOn: boolean | undefined; readonly others: readonly Filter[] } {
  const text = filters.flatMap((filter) => (filter.key === key ? filter.values : [])).join(" ");
  if (!/^(true|1|false|0|)$/i.test(text))
    throw new SwarmError("InvalidArgument", `invalid filter '${key}=[${text.slice(0, 80)}]': it is true or false`);
  return {
    isOn: text === "" ? undefined : /^[t1]/i.test(text),
    others: filters.filter((filter) => filter.key !== key),
  };
}

/** With that one as "true" or "false". */
export function withPlainSwitch(filters: readonly Filter[], key: string): readonly Filter[] {
  const { isOn, others } = takeSwitch(filters, key);
  return isOn === undefined ? others : [...others, { key, values: [String(isOn)] }];
}
