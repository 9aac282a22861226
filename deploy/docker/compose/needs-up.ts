// The error of `stack deploy` for files that only `tsswarm up` can read.

import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";

const FIX = 'deploy with "tsswarm up", which follows the rules of Compose';

export function needsUp({ code, details, message }: SwarmError): SwarmError {
  const { problem } = details;
  return new SwarmError(code, `${message}: ${FIX}`, {
    details: { ...details, ...(problem !== undefined && { problem: `${problem}: ${FIX}` }), needs: "up" },
  });
}

export function isNeedsUp(error: unknown): boolean {
  return isSwarmError(error) && error.details["needs"] === "up";
}
