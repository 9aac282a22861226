// The credential that a user's certificate stands for.

import { sha256Hex } from "../../base/sha256.ts";
import { ID_LENGTH } from "../ids.ts";

/** Precedes a random value in the name of a sign-in's certificate. No user's name has a colon. */
export const SIGN_IN_PREFIX = "sign-in:";

/**
 * Returns the key's hash, or the ID of a sign-in. That ID depends on the key, so that the user CA's key alone gives no
 * access. It also depends on the name, or a former user could revive their certificate by having its key approved.
 */
export function credentialOf({ keyHash, name }: { readonly name: string; readonly keyHash: string }): string {
  if (!name.startsWith(SIGN_IN_PREFIX)) return keyHash;
  return BigInt(`0x${sha256Hex(keyHash + name)}`)
    .toString(36)
    .slice(-ID_LENGTH);
}
