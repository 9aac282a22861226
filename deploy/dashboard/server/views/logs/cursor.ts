// Tracks the position in each task's log. A log is resumed by reading its tail again: the cursor drops the lines that
// were already read, and counts those that the tail no longer reaches. Pure.

import { invalid } from "../../../../../proto/base/errors.ts";
import type { LogLine } from "../../../../../proto/gen/streams.ts";
import { LOG_POSITIONS_MAX, type LogPosition } from "../../../api/logs.ts";

export type Step =
  | { readonly kind: "duplicate" | "next" }
  /** `lines` is undefined if the node does not number its lines. */
  | { readonly kind: "gap"; readonly lines: number | undefined };

export function parsePositions(value: unknown): readonly LogPosition[] {
  const isPosition = (each: unknown): each is LogPosition =>
    Array.isArray(each) && typeof each[0] === "string" && [each[1], each[2]].every(Number.isSafeInteger);
  if (Array.isArray(value) && value.length <= LOG_POSITIONS_MAX && value.every(isPosition)) return value;
  throw invalid("invalid log positions: reload the page");
}

export class LogCursor {
  readonly #positions: Map<string, LogPosition>;
  /** The tasks that have not yet passed their position since the last rewind, and whether they repeated a line. */
  readonly #behind = new Map<string, boolean>();
  #isResumed = false;

  constructor(positions: readonly LogPosition[]) {
    this.#positions = new Map(positions.map((position) => [position[0], position]));
  }

  /** Call it before each read of the tails. */
  rewind(): void {
    for (const id of this.#positions.keys()) this.#behind.set(id, false);
    this.#isResumed = this.#positions.size > 0;
  }

  positionOf(taskId: string): LogPosition {
    return this.#positions.get(taskId) ?? [taskId, 0, 0];
  }

  advance(taskId: string, { atUs, number = 0 }: LogLine): Step {
    const isKnown = this.#positions.has(taskId);
    const [, last, lastUs] = this.positionOf(taskId);
    const isNumbered = number > 0 && (last > 0 || !isKnown);
    const hasRepeated = this.#behind.get(taskId);
    if (hasRepeated !== undefined && (isNumbered ? number <= last : atUs <= lastUs)) {
      this.#behind.set(taskId, true);
      return { kind: "duplicate" };
    }
    this.#behind.delete(taskId);
    this.#positions.set(taskId, [taskId, number, atUs]);
    if (!isNumbered) return hasRepeated === false ? { kind: "gap", lines: undefined } : { kind: "next" };
    // What precedes the very first tail is not a gap.
    return number > last + 1 && (isKnown || this.#isResumed)
      ? { kind: "gap", lines: number - last - 1 }
      : { kind: "next" };
  }
}
