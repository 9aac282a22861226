// Reads a request body into memory, up to a size limit.

import { readAtMost } from "../../../../proto/base/bytes.ts";
import { SwarmError, invalid } from "../../../../proto/base/errors.ts";
import { VALUES_MAX, hasTooManyValues } from "../../../../proto/base/value-limit.ts";
import { Fields } from "../../../docker/json/fields.ts";
import { HttpError } from "./errors.ts";

/** Twice the kernel's usual limit on a process's arguments and environment. */
const BODY_BYTES_MAX = 4 * 1024 * 1024;

/** Besides JSON, the types of a client that chose none, such as `curl --data` and `fetch`. */
const JSON_TYPES = /^(application\/(json|x-www-form-urlencoded)|text\/plain;charset=UTF-8)?\s*(;|$)/i;

export async function readFields(body: AsyncIterable<Uint8Array>, contentType = ""): Promise<Fields> {
  const text = await readText(body);
  if (text === "" || JSON_TYPES.test(contentType)) return Fields.of(parseJson(text, "request body"));
  throw invalid(`unsupported Content-Type header (${contentType.slice(0, 80)}): must be 'application/json'`);
}

export async function readText(body: AsyncIterable<Uint8Array>): Promise<string> {
  const bytes = await readAtMost(body, BODY_BYTES_MAX);
  if (bytes === undefined) throw new HttpError(413, "request body is larger than 4 MiB");
  return new TextDecoder().decode(bytes);
}

/** Returns undefined for an empty string. */
export function parseJson(text: string, what: string): unknown {
  if (hasTooManyValues(text)) throw new HttpError(413, `${what} has more than ${VALUES_MAX} values`);
  try {
    return text.trim() === "" ? undefined : JSON.parse(text);
  } catch (error) {
    // The parser's message quotes the input, which may contain secrets.
    const where = / at position \d+/.exec(String(error))?.[0] ?? "";
    throw new SwarmError("InvalidArgument", `invalid ${what}: invalid JSON${where}`, { cause: error });
  }
}
