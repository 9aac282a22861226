// Retains the key of a failed join in memory. Managers recognize a retry by it, and take no further use of the token.

import { type KeyAndRequest, newKeyAndRequest } from "./csr.ts";

export class JoinKey {
  #last: { readonly token: string; readonly key: KeyAndRequest } | undefined;

  /** Returns the same key while the token is the same. */
  async for(token: string): Promise<KeyAndRequest> {
    if (this.#last?.token !== token.trim()) this.#last = { token: token.trim(), key: await newKeyAndRequest() };
    return this.#last.key;
  }

  /** Call it once a join has succeeded. */
  clear(): void {
    this.#last = undefined;
  }
}
