// A failure of a build that lines of its Dockerfile are to blame for.

import { SwarmError } from "../../proto/base/errors.ts";
import type { SourcePlace } from "./types.ts";

/** Code, message and details are the cause's. Of a RUN that failed, the details have `exitCode` and `command`. */
export class BuildError extends SwarmError {
  readonly source: SourcePlace;

  constructor(cause: SwarmError, source: SourcePlace) {
    super(cause.code, cause.message, { cause, details: cause.details });
    this.source = source;
  }
}
