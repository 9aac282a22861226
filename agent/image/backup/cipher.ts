// Encrypts project files in backups, because every node that backs up a volume can read the repository. A blob always
// gives the same bytes, so it is stored once. Its digest, from the authenticated catalog, detects any change.

import { createCipheriv, createHmac } from "node:crypto";

/** Encrypts or decrypts. Each blob has its own key, so the counter can start at zero. */
export async function* cipherBlob(
  { digest, key }: { readonly digest: string; readonly key: string },
  data: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array> {
  const cipher = createCipheriv("aes-256-ctr", createHmac("sha256", key).update(digest).digest(), Buffer.alloc(16));
  for await (const chunk of data) yield cipher.update(chunk);
}
