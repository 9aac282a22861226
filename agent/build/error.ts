// A failure of a build that lines of its Dockerfile are to blame for.

import { SwarmError, isSwarmError } from "../../proto/base/errors.ts";
import type { Written } from "./dockerfile/types.ts";
import type { SourcePlace } from "./types.ts";

/** Code, message and details are the cause's. Of a RUN that failed, the details have `exitCode` and `command`. */
export class BuildError extends SwarmError {
  readonly source: SourcePlace;

  constructor(cause: SwarmError, source: SourcePlace) {
    super(cause.code, cause.message, { cause, details: cause.details });
    this.source = source;
  }
}

/** Does `action`, and blames these lines where it fails and no others are blamed yet. */
export type Blame = <T>(written: Written, action: () => Promise<T> | T) => Promise<T>;

export function blameIn(file: Omit<SourcePlace, "lines">): Blame {
  return async ({ lines }, action) => {
    try {
      return await action();
    } catch (error) {
      const isBlamed = error instanceof BuildError && error.source.bytes === file.bytes;
      throw isSwarmError(error) && !isBlamed ? new BuildError(error, { ...file, lines }) : error;
    }
  };
}
