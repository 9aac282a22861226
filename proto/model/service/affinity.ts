// Parses and matches service affinities: `service==db`, `service!=web`, `service.labels.tier==cache`. The manager
// decides when they apply.

import { SwarmError } from "../../base/errors.ts";
import { truncate } from "../../base/text.ts";

export interface Affinity {
  /** The expression without whitespace, for display. */
  readonly text: string;
  /** Undefined to match the service name. */
  readonly label: string | undefined;
  /** True for affinity, false for anti-affinity. */
  readonly together: boolean;
  readonly value: string;
}

const FORM = /^(service|service\.labels\.([a-zA-Z0-9][a-zA-Z0-9\-_./]*))\s*(==|!=)\s*(.*)$/;
const NAME = /^[a-zA-Z0-9](?:[a-zA-Z0-9_.-]{0,61}[a-zA-Z0-9])?$/;
const LABEL_VALUE_MAX = 256;
const SHOWN_MAX = 80;

/** Throws InvalidArgument with the expression and the valid forms. */
export function parseAffinity(written: string): Affinity {
  const [, subject, label, operator = "", value = ""] = FORM.exec(written.trim()) ?? [];
  if (subject === undefined)
    throw invalid(
      written,
      "it must have the form service==NAME, service!=NAME, service.labels.KEY==VALUE or service.labels.KEY!=VALUE",
    );
  const wanted = value.trim();
  if (label === undefined && !NAME.test(wanted))
    throw invalid(written, `${quoteTruncated(wanted)} is not a valid service name`);
  if (wanted.length > LABEL_VALUE_MAX) throw invalid(written, `the value is longer than ${LABEL_VALUE_MAX} characters`);
  return { text: `${subject}${operator}${wanted}`, label, together: operator === "==", value: wanted };
}

/** Whether the affinity selects this service. */
export function affinityMatches(
  { label, value }: Affinity,
  service: { readonly serviceName: string; readonly serviceLabels: Readonly<Record<string, string>> },
): boolean {
  if (label === undefined) return service.serviceName === value;
  return Object.hasOwn(service.serviceLabels, label) && service.serviceLabels[label] === value;
}

function invalid(text: string, why: string): SwarmError {
  return new SwarmError("InvalidArgument", `invalid affinity ${quoteTruncated(text)}: ${why}`);
}

function quoteTruncated(text: string): string {
  return JSON.stringify(truncate(text, SHOWN_MAX));
}
