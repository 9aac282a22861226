// Builds risks. Invariant: an ID always has the same severity, so that accepting a warning never hides an error.

import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { shortList, truncate } from "../../../proto/base/text.ts";
import { type Risk, Risk_Severity } from "../../../proto/gen/readiness.ts";

const ID_LENGTH_MAX = 300;
const TEXT_LENGTH_MAX = 1_000;
const NAMED_MAX = 5;

type Builder = (id: string, texts: Pick<Risk, "detail" | "remedy">) => Risk;

export const broken: Builder = builder(Risk_Severity.ERROR);
export const unprotected: Builder = builder(Risk_Severity.WARNING);
export const unknown: Builder = builder(Risk_Severity.UNKNOWN);

export function named(names: readonly string[]): string {
  return shortList([...new Set(names)].sort(), NAMED_MAX);
}

function builder(severity: Risk_Severity): Builder {
  const line = (text: string): string => truncate(sanitizeLine(text), TEXT_LENGTH_MAX).toWellFormed();
  return (id, { detail, remedy }) => ({
    // Users pass the ID as an argument, so it has only characters that need no quotes in a shell.
    id: id
      .replaceAll(/[^\p{L}\p{N}_./:@+=-]/gu, "-")
      .slice(0, ID_LENGTH_MAX)
      .toWellFormed(),
    severity,
    detail: line(detail),
    remedy: line(remedy),
    accepted: false,
  });
}
