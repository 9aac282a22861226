// Encrypts project files in backups, because every node that backs up a volume can read the repository. A blob always
// gives the same bytes, so it is stored once. Its digest, from the authenticated catalog, detects any change.

import { type Cipheriv, createCipheriv, createHmac } from "node:crypto";

interface KeyedBlob {
  readonly digest: string;
  readonly key: string;
}

/** Encrypts or decrypts. Each blob has its own key, so the counter can start at zero. */
export function cipherOf({ digest, key }: KeyedBlob): Cipheriv {
  return createCipheriv("aes-256-ctr", createHmac("sha256", key).update(digest).digest(), Buffer.alloc(16));
}

export async function* cipherBlob(blob: KeyedBlob, data: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const cipher = cipherOf(blob);
  for await (const chunk of data) yield cipher.update(chunk);
}

/** The name that a blob is stored under. Whoever knows a layer's digest can list it in an image of their own. */
export function hiddenDigest({ digest, key }: KeyedBlob): string {
  return `sha256:${createHmac("sha256", key).update(`name ${digest}`).digest("hex")}`;
}
