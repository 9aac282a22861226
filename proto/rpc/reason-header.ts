// Sends an error's reason in a gRPC trailer or an HTTP header, as `CODE?FIELD=VALUE&...`.

import type { Reason } from "../base/reason.ts";

export const REASON_HEADER = "tsswarm-reason";
const NONE = "-";
const LENGTH_MAX = 1024;

/** Fields that exceed the limit are left out. */
export function reasonHeader(reason: Reason | undefined): string {
  if (reason === undefined) return NONE;
  const fields = new URLSearchParams(reason.fields);
  const header = `${reason.code}?${fields.toString()}`;
  return fields.size === 0 || header.length > LENGTH_MAX ? reason.code : header;
}

/** An absent or malformed header counts as no reason. */
export function receivedReason(header: unknown): Reason | undefined {
  if (typeof header !== "string" || header.length > LENGTH_MAX) return undefined;
  const [, name, fields] = /^([a-z][a-z\d-]*)(\?\S*)?$/.exec(header) ?? [];
  return name === undefined ? undefined : { code: name, fields: Object.fromEntries(new URLSearchParams(fields)) };
}
