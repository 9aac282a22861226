// Cluster object IDs: 25 base-36 characters, as in Docker Swarm, so that existing scripts work.

import type { Random } from "../base/random.ts";

export const ID_LENGTH = 25;

const ALPHABET = "0123456789abcdefghijklmnopqrstuvwxyz";

/** An ID has about 129 random bits. */
export function newId(random: Random): string {
  let id = "";
  while (id.length < ID_LENGTH) {
    for (const byte of random.bytes(ID_LENGTH)) {
      // 252 is the largest multiple of 36 that fits in a byte. Larger values would bias the result.
      if (byte < 252 && id.length < ID_LENGTH) id += ALPHABET.charAt(byte % 36);
    }
  }
  return id;
}

export function isId(text: string): boolean {
  return /^[0-9a-z]{25}$/.test(text);
}
