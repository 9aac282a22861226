// What managers and clients share about expiring stacks.

import type { Meta } from "../../gen/objects.ts";
import { type StackExpiry, StackExpiry_State as ExpiryState } from "../../gen/stacks.ts";
import { printDuration } from "../../base/units.ts";

export { ExpiryState };

export type NormalizedExpiry = StackExpiry & { readonly meta: Meta };

const DAY_MS = 86_400_000;
export const LIFETIME_MS: Readonly<Record<"min" | "max", number>> = { min: 1_000, max: 365 * DAY_MS };

export function hasExpired(expiry: StackExpiry | undefined): boolean {
  return expiry !== undefined && expiry.state !== ExpiryState.COUNTING;
}

export function expiryStatusOf(expiry: StackExpiry): "expired" | "paused" | "scheduled" {
  if (hasExpired(expiry)) return "expired";
  return expiry.lifetimeMs === 0 ? "paused" : "scheduled";
}

/** "3d", "12h" or "1m30s" */
export function printLifetime(ms: number): string {
  return ms > 0 && ms % DAY_MS === 0 ? `${ms / DAY_MS}d` : printDuration(ms).replace(/(?<=[hm])(0m)?0s$/, "");
}
