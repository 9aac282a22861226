// Build arguments: those passed by the user, the predefined ones, and the value that an ARG resolves to. Pure.

import { invalid } from "../../../proto/base/errors.ts";
import { type Platform, platformText } from "../../image/platform.ts";
import type { InstructionOf } from "../dockerfile/types.ts";
import { type Budget, createExpander } from "./expander.ts";

export interface Arguments {
  readonly given: ReadonlyMap<string, string>;
  /** The platform arguments and the ARGs before the first FROM. */
  readonly globals: ReadonlyMap<string, string>;
  readonly escape: string;
  readonly budget: Budget;
}

/** RUN receives these without an ARG. They are excluded from cache keys and history. */
export const PROXY_ARG: RegExp = /^(?:http|https|ftp|all|no)_proxy$/i;

export const EPOCH_ARG = "SOURCE_DATE_EPOCH";

/** Sets the arguments in `variables` and returns them as shown in the image history. */
export function declareArgs(
  variables: Map<string, string>,
  { pairs }: InstructionOf<"ARG">,
  { budget, escape, given, globals }: Arguments,
): readonly string[] {
  const words = createExpander({ escape, variables }, budget);
  return pairs.map(({ name, value: usual }) => {
    const value = given.get(name) ?? (usual === undefined ? globals.get(name) : words.one(usual));
    if (value === undefined) return name;
    budget.spend(value.length);
    variables.set(name, value);
    return `${name}=${value}`;
  });
}

export function platformArgs(prefix: "BUILD" | "TARGET", platform: Platform): readonly (readonly [string, string])[] {
  const { architecture: ARCH, os: OS, variant: VARIANT } = platform;
  return Object.entries({ PLATFORM: platformText(platform), OS, OSVERSION: "", ARCH, VARIANT }).map(([name, value]) => [
    prefix + name,
    value,
  ]);
}

export function epochOf({ given, globals }: Arguments): number | undefined {
  const text = given.get(EPOCH_ARG) ?? globals.get(EPOCH_ARG) ?? "";
  if (!/^\d{0,10}$/.test(text))
    throw invalid(`invalid SOURCE_DATE_EPOCH: ${text}; expected a number of seconds since 1970, or "context"`);
  return text === "" ? undefined : Number(text);
}
