// Encodes the attributes that the shim copies into each line of a JSON log.

import { invalid } from "../../proto/base/errors.ts";
import type { LogOptions } from "../types.ts";
import { LOG_ATTRS_BYTES_MAX } from "./log-line.ts";

/** The optional last field of the plan's LOG record. */
export function jsonFields({ json }: LogOptions): readonly string[] {
  if (json === undefined) return [];
  checkLogAttrs(json.attrs);
  const keys = Object.keys(json.attrs).sort();
  return [keys.length === 0 ? "" : JSON.stringify(json.attrs, keys)];
}

/** Throws InvalidArgument if the attributes are too large. */
export function checkLogAttrs(attrs: Readonly<Record<string, string>>): void {
  if (Buffer.byteLength(JSON.stringify(attrs)) > LOG_ATTRS_BYTES_MAX)
    throw invalid("the log options tag, labels and env select more than 64 KiB for each line; select fewer values");
}
