// The injectable source of randomness, which lets the simulator replay a run. `systemRandom` is cryptographic.

import { randomBytes, randomFillSync, randomInt } from "node:crypto";

export interface Random {
  /** Uniform in [0, 1). */
  float(): number;
  /** Uniform integer in [min, max). */
  int(min: number, max: number): number;
  bytes(length: number): Uint8Array;
}

export const systemRandom: Random = {
  float: () => randomInt(0, 2 ** 47) / 2 ** 47,
  int: (min, max) => randomInt(min, max),
  bytes: (length) => (length > POOL_BYTES / 16 ? randomBytes(length) : pooledBytes(length)),
};

/** Small requests share a pool, because the cost per call outweighs the cost per byte. */
const POOL_BYTES = 4_096;
const pool = new Uint8Array(POOL_BYTES);
let used = POOL_BYTES;

/** Wipes bytes from the pool once they are returned, because some become keys. */
function pooledBytes(length: number): Uint8Array {
  if (used + length > POOL_BYTES) {
    randomFillSync(pool);
    used = 0;
  }
  const bytes = pool.slice(used, used + length);
  pool.fill(0, used, used + length);
  used += length;
  return bytes;
}

/** A deterministic generator (mulberry32). Not for secrets. */
export function seededRandom(seed: number): Random {
  let state = seed >>> 0;
  const next = (): number => {
    state = (state + 0x6d2b79f5) >>> 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
  return {
    float: next,
    int: (min, max) => min + Math.floor(next() * (max - min)),
    bytes: (length) => Uint8Array.from({ length }, () => Math.floor(next() * 256)),
  };
}
