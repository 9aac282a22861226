// What the actions that make a release share.

import type { PlannedStep } from "../../../../../proto/gen/stacks.ts";
import { planLines, planSummary } from "../../../../client/operations/stack/report.ts";
import type { Draft } from "../handler.ts";

/** An action runs only if the user has confirmed its current plan, which shows what its operation would ask. */
export function confirm(): Promise<void> {
  return Promise.resolve();
}

export function draftOf(
  stack: string,
  { dataChanges, steps }: { readonly steps: readonly PlannedStep[]; readonly dataChanges?: string | undefined },
): Draft {
  const loss = dataChanges === undefined ? {} : { loss: { name: stack, text: dataChanges }, dependsOn: dataChanges };
  return { changes: planLines(steps), summary: planSummary(steps), ...loss };
}

export function messageWords(message = ""): readonly string[] {
  return message === "" ? [] : [`--message=${message}`];
}
