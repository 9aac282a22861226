// Fuzzes a TypeScript parser with random edits of valid samples. fast-check chooses the edits and shrinks a failure.

import assert from "node:assert/strict";
import { inspect } from "node:util";
import { runInNewContext } from "node:vm";
import { isSwarmError } from "../../proto/base/errors.ts";
import { fc } from "../support/fast-check.ts";

export interface Budget {
  readonly seconds: number;
  readonly seed: number;
}

export interface Outcome {
  readonly runs: number;
  readonly failure?: string;
}

export interface Target {
  readonly samples: readonly Uint8Array[];
  /** Pieces of the format that random bytes would rarely produce. */
  readonly tokens: readonly string[];
  /** Throws if the parser misbehaves. It may modify the input, for example to repair checksums. */
  readonly check: (input: Buffer) => void;
}

interface Edit {
  readonly at: number;
  /** The number of bytes to remove, or as many as are inserted. */
  readonly removed: number | "overwrite";
  readonly inserted: Uint8Array;
  readonly times: number;
}

/** Inputs are under a megabyte, so a parser that takes this long loops or is far from linear. */
const INPUT_MS_MAX = 5_000;
const BATCH_RUNS = 2_000;
const BATCH_MS_MAX = 60_000;

export async function fuzz({ check, samples, tokens }: Target, { seconds, seed }: Budget): Promise<Outcome> {
  const sample = fc.constantFrom(...samples);
  const piece = fc.oneof(
    { weight: 4, arbitrary: fc.constantFrom(...tokens.map((token) => Buffer.from(token, "latin1"))) },
    { weight: 2, arbitrary: fc.uint8Array({ maxLength: 3 }) },
    fc
      .tuple(sample, fc.nat(), fc.nat(40))
      .map(([bytes, at, length]) => bytes.subarray(at % bytes.length).subarray(0, length)),
  );
  const edit = fc.record<Edit>({
    at: fc.noBias(fc.nat()),
    removed: fc.constantFrom(0, 0, "overwrite", "overwrite", 1, 2, 8, 512),
    inserted: piece,
    times: fc.oneof({ weight: 200, arbitrary: fc.constant(1) }, fc.constantFrom(2, 100, 5_000)),
  });
  const input = fc
    .tuple(sample, fc.array(edit, { maxLength: 5 }))
    .map(([bytes, edits]) => edits.reduce(edited, Buffer.from(bytes)));
  /** The input that is running, or else the last that failed, which is the smallest. */
  let current: Buffer = Buffer.alloc(0);
  const property = fc.property(input, (bytes) => {
    const earlier = current;
    current = bytes;
    const started = performance.now();
    check(Buffer.from(bytes));
    assert.ok(performance.now() - started < INPUT_MS_MAX, "the parser is too slow");
    current = earlier;
  });
  let runs = 0;
  for (const end = performance.now() + seconds * 1_000; performance.now() < end; runs += BATCH_RUNS) {
    const batch = () => fc.assert(property, { seed: seed + runs, numRuns: BATCH_RUNS });
    try {
      // This timeout interrupts even a synchronous loop.
      await runInNewContext("batch()", { batch }, { timeout: BATCH_MS_MAX });
    } catch (error) {
      return failed(runs, current, error);
    }
  }
  return { runs };
}

function failed(runs: number, input: Buffer, error: unknown): Outcome {
  const text = inspect(input.toString("latin1"), { maxStringLength: 4_000 });
  return { runs, failure: `input in Latin-1: ${text}\n${inspect(error)}` };
}

function edited(bytes: Buffer, { at, inserted, removed, times }: Edit): Buffer<ArrayBuffer> {
  const from = at % (bytes.length + 1);
  const added = Buffer.alloc(inserted.length * times, inserted.length === 0 ? 0 : inserted);
  const rest = bytes.subarray(from + (removed === "overwrite" ? added.length : removed));
  return Buffer.concat([bytes.subarray(0, from), added, rest]);
}

/** Returns undefined if the parser rejects its input with an error for users. Any other error is a finding. */
export function unlessRejected<T>(parse: () => T): T | undefined {
  try {
    return parse();
  } catch (error) {
    if (isSwarmError(error, "InvalidArgument", "ResourceExhausted")) return undefined;
    throw error;
  }
}
