// The line with which `up` and `down` say which remembered settings they use. Pure.

import { shellWord } from "../../../../proto/base/shell.ts";
import type { StackSettings } from "../../../../proto/gen/stack-projects.ts";

export type Used = Pick<StackSettings, "envFiles" | "files" | "ignore" | "profiles">;

/** `unused` are the checkout's default files that are left out. */
export function summaryOf(
  { envFiles, files, ignore, profiles }: Used,
  {
    allow,
    stack,
    unused,
  }: { readonly stack: string; readonly allow: readonly string[]; readonly unused: readonly string[] },
): string {
  const each = (flag: string, values: readonly string[]): string[] =>
    values.map((value) => `${flag} ${shellWord(value)}`);
  const lists = Object.entries({ "--profile": profiles, "--allow": allow, "--ignore": ignore });
  const words = [
    ...each("-f", files),
    ...each("--env-file", envFiles),
    ...lists.flatMap(([flag, values]) => each(flag, values.length > 0 ? [values.join()] : [])),
  ];
  const without = unused.length > 0 ? ` (without ${unused.join(", ")}, which -f can add)` : "";
  return words.length === 0 ? "" : `Using the settings of stack ${stack}: ${words.join(" ")}${without}`;
}
