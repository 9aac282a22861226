// Encodes requests to the network thread and decodes its replies. step.h describes the protocol.

import { defined } from "../../../proto/base/assert.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { errnoError } from "../../ffi.ts";

export const STEP = { NETLINK: 1, SOCKET: 2, PIN: 3, UNPIN: 4, SYSCTL: 5, LISTEN: 6 } as const;
export const OUTCOME = { DONE: 0, REJECTED: 1, CALL_FAILED: 2, FILE_FAILED: 3 } as const;
export const LENGTH_BYTES = 4;
const RESULT_HEADER_BYTES = 12;

export interface Step {
  readonly kind: (typeof STEP)[keyof typeof STEP];
  readonly args?: readonly [number, number, number];
  /** The file of the network namespace to run in. Defaults to the daemon's. */
  readonly namespace?: string | undefined;
  readonly path?: string;
  readonly data?: Buffer;
}

export interface StepResult {
  readonly value: number;
  readonly data: Buffer;
  /** A failed system call. The kernel's rejection of a netlink message is in `data` instead. */
  readonly error: SwarmError | undefined;
}

function words(values: readonly number[]): Buffer {
  const bytes = Buffer.allocUnsafe(4 * values.length);
  values.forEach((value, index) => bytes.writeUInt32LE(value, 4 * index));
  return bytes;
}

export function encodeRequest(steps: readonly Step[]): Buffer {
  const pieces = steps.flatMap(({ kind, args = [0, 0, 0], namespace = "", path = "", data = Buffer.alloc(0) }) => {
    const strings = [Buffer.from(`${namespace}\0`), Buffer.from(`${path}\0`), data];
    return [words([kind, ...args, ...strings.map(({ length }) => length)]), ...strings];
  });
  return Buffer.concat([words([pieces.reduce((sum, { length }) => sum + length, 0)]), ...pieces]);
}

export function decodeReply(reply: Buffer, steps: readonly Step[]): readonly StepResult[] {
  const results: StepResult[] = [];
  let at = 0;
  for (const { namespace, path } of steps) {
    if (at === reply.length) break;
    const [outcome, value] = [reply.readUInt32LE(at), reply.readUInt32LE(at + 4)];
    const start = at + RESULT_HEADER_BYTES;
    at = start + reply.readUInt32LE(at + 8);
    const data = reply.subarray(start, at);
    const location = namespace ?? path;
    let error: SwarmError | undefined;
    if (outcome === OUTCOME.FILE_FAILED) error = fileError(value, data.toString());
    if (outcome === OUTCOME.CALL_FAILED)
      error = errnoError(value, `${data.toString()}${location === undefined ? "" : ` at ${location}`}`);
    results.push({ value, data, error });
  }
  return results;
}

/** It has no `details.errno`, so that callers do not take a missing namespace for a missing route or table. */
function fileError(errno: number, path: string): SwarmError {
  return new SwarmError("Internal", errnoError(errno, `cannot access ${path}`).message);
}

/** Throws the error of a failed step. */
export function resultAt(results: readonly StepResult[], index: number): StepResult {
  const result = defined(results[index], "the result of a step after successful ones");
  if (result.error !== undefined) throw result.error;
  return result;
}
