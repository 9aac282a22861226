// The text form of an unlock key, which is Docker's: a prefix and 32 random bytes in base64 without padding.

import { invalid } from "../../base/errors.ts";
import type { Random } from "../../base/random.ts";

const PREFIX = "SWMKEY-1-";
const KEY_BYTES = 32;

export function newUnlockKey(random: Random): string {
  return PREFIX + Buffer.from(random.bytes(KEY_BYTES)).toString("base64").replaceAll("=", "");
}

/** Ignores surrounding whitespace. Throws InvalidArgument, without repeating the text. */
export function parseUnlockKey(text: string): Uint8Array {
  const encoded = new RegExp(`^${PREFIX}([A-Za-z0-9+/]{1,128})$`).exec(text.trim())?.[1];
  if (encoded === undefined) throw invalid(`invalid key string: an unlock key is ${PREFIX} followed by base64`);
  return Buffer.from(encoded, "base64");
}
