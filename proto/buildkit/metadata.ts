// Encodes call metadata. If a value is not valid in a header, BuildKit escapes all values of that key and sets a
// "<key>-encoded" header.

import type { OutgoingHttpHeaders } from "node:http2";
import { unescape } from "node:querystring";

export type Metadata = Readonly<Record<string, readonly string[]>>;

const UNFIT = /[^ -~]|^ | $/;

export function headersOf(metadata: Metadata): OutgoingHttpHeaders {
  const headers: OutgoingHttpHeaders = {};
  for (const [key, values] of Object.entries(metadata)) {
    const isEscaped = values.some((value) => UNFIT.test(value));
    headers[key] = values.map((value) => (isEscaped ? encodeURIComponent(value.toWellFormed()) : value));
    if (isEscaped) headers[`${key}-encoded`] = "1";
  }
  return headers;
}

/** `raw` alternates names and values. */
export function metadataValues(raw: readonly string[], key: string): string[] {
  const of = (name: string): string[] => raw.filter((_, at) => at % 2 === 1 && raw[at - 1] === name);
  return of(`${key}-encoded`).length === 0 ? of(key) : of(key).map((value) => unescape(value.replaceAll("+", " ")));
}
