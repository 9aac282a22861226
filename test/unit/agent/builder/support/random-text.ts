// Generates random text for property tests.

import type { Random } from "../../../../../proto/base/random.ts";

/** Joins between one and `most` pieces. */
export function randomText(random: Random, pieces: readonly string[], most: number): string {
  return Array.from({ length: random.int(1, most + 1) }, () => pieces[random.int(0, pieces.length)]).join("");
}
