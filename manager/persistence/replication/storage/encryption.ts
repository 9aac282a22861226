// AES-256-GCM encryption of log records and snapshot chunks. A nonce is never reused with a key: a record's nonce is
// derived from its sequence, each opening of the log uses a new key (key-ring.ts), and each snapshot file has its own
// derived key.

import { type KeyObject, createCipheriv, createDecipheriv, createSecretKey, hkdfSync } from "node:crypto";
import type { FoundRecord, RecordEncryption } from "./record.ts";

export const AUTH_TAG_BYTES = 16;
export const KEY_BYTES = 32;
export const NONCE_PREFIX_BYTES = 4;
/** Size of the random salt from which a file's key is derived. */
export const SALT_BYTES = 16;
const CIPHER = "aes-256-gcm";

export interface EncryptionKey {
  /** Starts at 1. In a record, 0 means unencrypted. */
  readonly id: number;
  readonly key: KeyObject;
  readonly noncePrefix: Uint8Array;
}

interface CipherInput {
  readonly bytes: Uint8Array;
  readonly header: Uint8Array;
  /** Must never repeat for one key. */
  readonly sequence: number;
}

/** For encodeRecord(). */
export function recordEncryption(key: EncryptionKey): RecordEncryption {
  return {
    extraBytes: AUTH_TAG_BYTES,
    seal: ({ payload, header, sequence }) => encrypt(key, { bytes: payload, header, sequence }),
  };
}

/** Decrypts a record's payload. Returns undefined if the key is wrong or the record was modified. */
export function decryptRecord(key: EncryptionKey, record: FoundRecord): Uint8Array | undefined {
  return decrypt(key, { bytes: record.payload, header: record.header, sequence: record.sequence });
}

export function encrypt(key: EncryptionKey, { bytes, header, sequence }: CipherInput): Uint8Array {
  const cipher = createCipheriv(CIPHER, key.key, nonce(key, sequence));
  cipher.setAAD(header);
  return Buffer.concat([cipher.update(bytes), cipher.final(), cipher.getAuthTag()]);
}

export function decrypt(key: EncryptionKey, { bytes, header, sequence }: CipherInput): Uint8Array | undefined {
  if (bytes.length < AUTH_TAG_BYTES) return undefined;
  const end = bytes.length - AUTH_TAG_BYTES;
  const decipher = createDecipheriv(CIPHER, key.key, nonce(key, sequence), { authTagLength: AUTH_TAG_BYTES });
  decipher.setAAD(header);
  decipher.setAuthTag(bytes.subarray(end));
  const plain = decipher.update(bytes.subarray(0, end));
  try {
    decipher.final();
  } catch {
    return undefined;
  }
  return plain;
}

/** Call it once per key, because creating a cipher from raw bytes costs five times as much. */
export function secretKey(bytes: Uint8Array): KeyObject {
  return createSecretKey(bytes);
}

/** Derives a key that is used for one file only. */
export function fileKey(key: EncryptionKey, salt: Uint8Array): EncryptionKey {
  return { ...key, key: secretKey(new Uint8Array(hkdfSync("sha256", key.key, salt, "tsswarm snapshot", KEY_BYTES))) };
}

function nonce(key: EncryptionKey, sequence: number): Uint8Array {
  const bytes = Buffer.alloc(NONCE_PREFIX_BYTES + 8);
  bytes.set(key.noncePrefix, 0);
  bytes.writeBigUInt64BE(BigInt(sequence), NONCE_PREFIX_BYTES);
  return bytes;
}
