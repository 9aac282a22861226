// Tracks Web Crypto calls, which run on other threads. A manual clock waits for them, or else the simulated time that a
// signature takes would depend on how busy the host is.

const pending = new Set<Promise<unknown>>();

for (const name of ["digest", "exportKey", "generateKey", "importKey", "sign", "verify"] as const) {
  const original = crypto.subtle[name].bind(crypto.subtle) as (...args: unknown[]) => Promise<unknown>;
  Reflect.set(crypto.subtle, name, (...args: unknown[]) => {
    const result = original(...args).finally(() => pending.delete(result));
    pending.add(result);
    return result;
  });
}

export const pendingCrypto: ReadonlySet<Promise<unknown>> = pending;
