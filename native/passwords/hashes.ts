// Compares passwords with the hashes of htpasswd files. This blocks for up to a second, so it runs in a worker thread.

import { hash, timingSafeEqual } from "node:crypto";
import apacheMd5Module from "apache-md5";
import { bcryptVerify } from "hash-wasm";
import { verify as shaCryptVerify } from "unixcrypt";

/** The package's types declare a `default` property, but it exports the function itself. */
const apacheMd5 = apacheMd5Module as unknown as typeof apacheMd5Module.default;
/** bcrypt ignores the rest of a password, but the library rejects it. */
const BCRYPT_BYTES_MAX = 72;

/** A password is bytes, because a client may send any encoding. Throws for an unknown kind of hash. */
export async function matchesHash(password: Buffer, expected: string): Promise<boolean> {
  // bcrypt would ignore everything after a NUL.
  if (password.includes(0)) return false;
  if (expected.startsWith("{SHA}")) return isEqual(`{SHA}${hash("sha1", password, "base64")}`, expected);
  // This library reads each character as one byte.
  if (/^\$(?:apr1|1)\$/.test(expected)) return isEqual(apacheMd5(password.toString("latin1"), expected), expected);
  // This one is typed for strings, but only passes the password to Node's hash functions.
  if (/^\$[56]\$/.test(expected)) return shaCryptVerify(password as unknown as string, expected);
  // The library rejects an empty password, which equals an empty C string.
  const key = password.length === 0 ? Buffer.of(0) : password.subarray(0, BCRYPT_BYTES_MAX);
  return await bcryptVerify({ password: key, hash: expected });
}

function isEqual(actual: string, expected: string): boolean {
  return actual.length === expected.length && timingSafeEqual(Buffer.from(actual), Buffer.from(expected));
}
