// The rules for stored join tokens that the CA, the control API and the CLI share: their state and revocation.

import type { JoinToken } from "../gen/join-tokens.ts";
import type { Meta } from "../gen/objects.ts";

export type NormalizedJoinToken = JoinToken & { readonly meta: Meta };
export type JoinTokenState = "active" | "revoked" | "expired" | "used up";

/** The values of `revokedBy`. Each completes "was revoked by". */
export type Revocation =
  | "an administrator"
  | "a rotation"
  | "a rotation of the root CA"
  | "a restore from a backup"
  | "a forced new cluster";

export const USES_MAX = 100_000;

export function joinTokenState(token: JoinToken, nowMs: number): JoinTokenState {
  if (token.revokedBy !== "") return "revoked";
  if (token.usesMax !== 0 && token.uses >= token.usesMax) return "used up";
  return nowMs >= token.expiresAtMs ? "expired" : "active";
}

/** Drops what only a join needs, so that one transaction can revoke all tokens. */
export function revoked(token: NormalizedJoinToken, by: Revocation): NormalizedJoinToken {
  return { ...token, revokedBy: token.revokedBy || by, labels: {}, recentUses: [] };
}
