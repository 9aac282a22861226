// Resolves the node references that users type.

import { SwarmError } from "../../../proto/base/errors.ts";
import type { Context } from "../context.ts";

/** "self" is the node the command runs on. */
export async function nodeRef(context: Context, ref: string): Promise<string> {
  if (ref !== "self") return ref;
  const info = await (await context.local()).info({}, { signal: context.signal });
  if (info.nodeId === "")
    throw new SwarmError(
      "FailedPrecondition",
      "this node is not part of a swarm; use 'tsswarm swarm init' or 'tsswarm swarm join' first",
    );
  return info.nodeId;
}
