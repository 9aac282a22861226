// Creates a join token that expires, and may be limited to a number of uses.

import { SwarmError } from "../../../../proto/base/errors.ts";
import { NodeRole } from "../../../../proto/gen/specs.ts";
import type { OperationClient } from "../../operation.ts";

export interface JoinTokenLimits {
  readonly role: "worker" | "manager";
  readonly lifetimeMs: number;
  /** Any number if absent. */
  readonly uses?: number | undefined;
  readonly labels?: Readonly<Record<string, string>>;
}

/** Returns the token's text, and the ID for `revokeJoinToken`. Throws FailedPrecondition if a manager is too old. */
export async function createJoinToken(
  client: OperationClient,
  limits: JoinTokenLimits,
): Promise<{ readonly id: string; readonly token: string; readonly expiresAtMs: number }> {
  const { labels = {}, lifetimeMs, uses = 0 } = limits;
  const role = limits.role === "manager" ? NodeRole.MANAGER : NodeRole.WORKER;
  const control = await client.control();
  const request = { role, lifetimeMs, usesMax: uses, labels };
  const { stored, token } = await control.createJoinToken(request, { signal: client.signal });
  if (stored === undefined) throw new SwarmError("Internal", "the manager did not store the join token");
  return { id: stored.id, token, expiresAtMs: stored.expiresAtMs };
}
