// Encodes the attributes that the shim copies into each line of a JSON log.

import { invalid } from "../../proto/base/errors.ts";
import type { LogOptions } from "../types.ts";
import { LOG_ATTRS_BYTES_MAX } from "./log-line.ts";

/** The optional last field of the plan's LOG record. Throws InvalidArgument if the attributes are too large. */
export function jsonFields({ json }: LogOptions): readonly string[] {
  if (json === undefined) return [];
  const text = Object.keys(json.attrs).length === 0 ? "" : JSON.stringify(json.attrs);
  if (Buffer.byteLength(text) <= LOG_ATTRS_BYTES_MAX) return [text];
  throw invalid("the log options tag, labels and env select more than 64 KiB for each line; select fewer values");
}
