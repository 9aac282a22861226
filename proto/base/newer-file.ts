// The error for a file that a newer version wrote. Such a file must not be misread or treated as corrupt.

import { type SwarmError, preconditionError } from "./errors.ts";

export function newerFileError(path: string): SwarmError {
  return preconditionError(
    `${path} was written by a newer version of tsswarm, in a format that this version does not support. Nothing was changed; start the newer version again`,
  );
}
