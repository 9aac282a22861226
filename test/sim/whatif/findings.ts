// The form in which a prediction and an observation are compared.

import { type Impact, Impact_Outcome } from "../../../proto/gen/whatif.ts";

export interface Finding {
  readonly what: string;
  readonly name?: string;
  /** Before the failure, surviving it, and in the end. */
  readonly tasks?: readonly number[];
}

const OUTCOMES = {
  [Impact_Outcome.RECOVERS]: "recovers",
  [Impact_Outcome.DEGRADED]: "degraded",
  [Impact_Outcome.LOST]: "lost",
};
const REMAINS = {
  "a replica": /its replica on .* behind/,
  "a backup": /its last backup is/,
  "no copy": /there is no backup/,
};

/** What a reader learns from the impact. */
export function findingsOf({ detail, kind, name, outcome, ...counts }: Impact): readonly Finding[] {
  const what = `${kind} ${OUTCOMES[outcome]}`;
  if (kind === "quorum") return [{ what }];
  // It only explains a service's impact, whose numbers are compared.
  if (kind === "capacity") return [];
  if (kind === "service")
    return [{ what, name, tasks: [counts.tasksBefore, counts.tasksSurviving, counts.tasksAfter] }];
  const [left] = Object.entries(REMAINS).find(([, text]) => text.test(detail)) ?? [];
  const emptied = detail.includes("data loss") ? [{ what: "volume starts empty", name }] : [];
  return [{ what: left === undefined ? what : `${what} with ${left}`, name }, ...emptied];
}

export function differences(sides: Readonly<Record<"observed" | "predicted", readonly Finding[]>>): readonly string[] {
  const text = ({ name = "", tasks = [], what }: Finding): string => `${what} ${name} ${tasks.join(">")}`.trim();
  const [observed, predicted] = [sides.observed.map(text), sides.predicted.map(text)];
  return [
    ...predicted.filter((line) => !observed.includes(line)).map((line) => `only predicted: ${line}`),
    ...observed.filter((line) => !predicted.includes(line)).map((line) => `only observed: ${line}`),
  ];
}
