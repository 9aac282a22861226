// Resolves the node references that users type.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { OperationClient } from "../../operation.ts";

/** "self" is the node the command runs on. */
export async function nodeRef(client: OperationClient, ref: string): Promise<string> {
  if (ref !== "self") return ref;
  const info = await (await client.local()).info({}, { signal: client.signal });
  if (info.nodeId === "")
    throw preconditionError("this node is not part of a swarm; use 'tsswarm swarm init' or 'tsswarm swarm join' first");
  return info.nodeId;
}
