// Encrypts a small file with AES-256-GCM, as one line that names its key:
//
//   tsswarm-locked-1:<key id>:<base64 of nonce, ciphertext and tag>

import { type KeyObject, createCipheriv, createDecipheriv, createSecretKey, hkdfSync } from "node:crypto";
import { SwarmError } from "./errors.ts";
import type { Random } from "./random.ts";

const FORMAT = "tsswarm-locked-1";
const CIPHER = "aes-256-gcm";
const NONCE_BYTES = 12;
const TAG_BYTES = 16;

/** The file may well be intact, so it must never be treated as corrupt. */
export class LockedFileError extends SwarmError {
  constructor(what: string) {
    super("FailedPrecondition", `${what} is encrypted by autolock with a key that this node does not hold`);
  }
}

export function isEnvelope(text: string): boolean {
  return text.startsWith(`${FORMAT}:`);
}

export function encryptEnvelope(text: string, key: Uint8Array, random: Random): string {
  const nonce = random.bytes(NONCE_BYTES);
  const cipher = createCipheriv(CIPHER, cipherKeyOf(key), nonce);
  const body = Buffer.concat([nonce, cipher.update(text), cipher.final(), cipher.getAuthTag()]);
  return `${FORMAT}:${idOf(key)}:${body.toString("base64")}\n`;
}

/** Returns undefined if the envelope is corrupt. Throws LockedFileError if it names none of the keys. */
export function decryptEnvelope(envelope: string, keys: readonly Uint8Array[], what: string): string | undefined {
  const [, id, encoded] = /^[^:]+:([0-9a-f]{16}):(.*)\n$/s.exec(envelope) ?? [];
  if (encoded === undefined) return undefined;
  const key = keys.find((each) => idOf(each) === id);
  if (key === undefined) throw new LockedFileError(what);
  const body = Buffer.from(encoded, "base64");
  try {
    const nonce = body.subarray(0, NONCE_BYTES);
    const decipher = createDecipheriv(CIPHER, cipherKeyOf(key), nonce, { authTagLength: TAG_BYTES });
    decipher.setAuthTag(body.subarray(-TAG_BYTES));
    return Buffer.concat([decipher.update(body.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()]).toString();
  } catch {
    return undefined;
  }
}

/** Node's crypto functions take several times as long with raw bytes as with a key object. */
function cipherKeyOf(key: Uint8Array): KeyObject {
  return createSecretKey(derive(key, "encryption", 32));
}

function idOf(key: Uint8Array): string {
  return derive(key, "id", 8).toString("hex");
}

function derive(key: Uint8Array, purpose: string, bytes: number): Buffer {
  return Buffer.from(hkdfSync("sha256", createSecretKey(key), "", `tsswarm autolock ${purpose}`, bytes));
}
