// Names the steps of a plan: "[web 2/4] RUN make" as in BuildKit, and "Step 5/9" as in the classic builder. Pure.

import { redactUrlCredentials } from "../context/source-url.ts";
import type { SourceText } from "../dockerfile/types.ts";
import type { Plan } from "../plan/types.ts";
import type { BuildStep } from "../types.ts";

/** The map's keys are the global ARGs, each stage's `from`, and its steps. `prefix` precedes stage names. */
export function titlesOf(
  args: readonly SourceText[],
  { stages }: Plan,
  prefix = "",
): ReadonlyMap<SourceText, Omit<BuildStep, "id">> {
  const names = new Map(args.map((arg) => [arg, ""]));
  for (const { from, image, name, parent, steps } of stages) {
    const base = parent === undefined ? image : undefined;
    const count = steps.filter(({ action }) => action !== undefined).length + (base === undefined ? 0 : 1);
    const stage = name === "stage-0" && stages.length === 1 ? "" : `${name} `;
    let number = 0;
    const next = (text: string): string =>
      `[${prefix}${stage}${String(++number).padStart(String(count).length)}/${count}] ${text}`;
    names.set(from, base === undefined ? "" : next(`FROM ${base.name}`));
    for (const step of steps) names.set(step, step.action === undefined ? "" : next(shown(step)));
  }
  return new Map(
    [...names].map(([written, name], index) => [
      written,
      { name, instruction: { number: index + 1, count: names.size, text: shown(written) } },
    ]),
  );
}

function shown({ text }: SourceText): string {
  return redactUrlCredentials(text.trim()).replace(/^\S+/, (word) => word.toUpperCase());
}
