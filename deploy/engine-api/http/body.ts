// Bodies that are read whole, with their bound.

import { SwarmError } from "../../../proto/base/errors.ts";
import { Fields } from "../../docker/fields.ts";
import { HttpError } from "./errors.ts";

/** Twice what the kernel usually takes as a program's arguments and environment. */
const BODY_BYTES_MAX = 4 * 1024 * 1024;

export async function readFields(body: AsyncIterable<Uint8Array>): Promise<Fields> {
  return Fields.of(parseJson(await readText(body), "request body"));
}

export async function readText(body: AsyncIterable<Uint8Array>): Promise<string> {
  const pieces: Uint8Array[] = [];
  let sizeBytes = 0;
  for await (const piece of body) {
    sizeBytes += piece.length;
    if (sizeBytes > BODY_BYTES_MAX) throw new HttpError(413, "the request's body is larger than 4 MiB");
    pieces.push(piece);
  }
  return new TextDecoder().decode(Buffer.concat(pieces));
}

/** Undefined for an empty text. */
export function parseJson(text: string, what: string): unknown {
  try {
    return text.trim() === "" ? undefined : JSON.parse(text);
  } catch (error) {
    // The parser's own message quotes the text, which may be secret.
    const where = / at position \d+/.exec(String(error))?.[0] ?? "";
    throw new SwarmError("InvalidArgument", `invalid ${what}: invalid JSON${where}`, { cause: error });
  }
}
