// Build errors that point to lines of the Dockerfile.

import { SwarmError, isSwarmError } from "../../proto/base/errors.ts";
import type { SourceText } from "./dockerfile/types.ts";
import type { SourceLocation } from "./types.ts";

/** Has the code, message and details of its cause. For a failed RUN, the details include `exitCode` and `command`. */
export class BuildError extends SwarmError {
  readonly source: SourceLocation;

  constructor(cause: SwarmError, source: SourceLocation) {
    super(cause.code, cause.message, { cause, reason: cause.reason, details: cause.details });
    this.source = source;
  }
}

/** Runs `action` and attributes a failure to these lines, unless it already points to other lines. */
export type Blame = <T>(written: SourceText, action: () => Promise<T> | T) => Promise<T>;

export function blameIn(file: Omit<SourceLocation, "lines">): Blame {
  return async ({ lines }, action) => {
    try {
      return await action();
    } catch (error) {
      const isBlamed = error instanceof BuildError && error.source.bytes === file.bytes;
      throw isSwarmError(error) && !isBlamed ? new BuildError(error, { ...file, lines }) : error;
    }
  };
}
