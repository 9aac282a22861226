// When to renew a certificate, and when to retry after a failure.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { Certificate, CertificateFailure } from "../../../../proto/gen/certificates.ts";
import type { Bundle } from "./bundle.ts";

/**
 * - "dns": the host does not resolve, so the CA was not contacted.
 * - "rejected": the CA rejected the host or the account, which may count against its limits.
 * - "transient": anything else.
 */
export type FailureKind = "dns" | "rejected" | "transient";

/** After this many waits for DNS, which take about ten minutes, the CA decides. */
export const DNS_WAITS_MAX = 7;
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
/** At most four attempts in any hour, because Let's Encrypt allows five failed validations. */
const REJECTED_MS: readonly number[] = [1, 5, 15, 45, 60, 120, 240, 480, 1_440].map((minutes) => minutes * MINUTE_MS);
const RETRY_FIRST_MS = { dns: 5_000, transient: 2_000 };
const RETRY_MAX_MS = { dns: 5 * MINUTE_MS, transient: HOUR_MS };
/** Let's Encrypt allows another failed validation every 12 minutes. */
const NEAR_EXPIRY_MS = 15 * MINUTE_MS;
/** The longest period of Let's Encrypt's limits. */
const RETRY_AFTER_MAX_MS = 7 * 24 * HOUR_MS;
const ORDER_FAILURES_MAX = 13;
const CHECK_MS = { min: MINUTE_MS, usual: 6 * HOUR_MS, max: 24 * HOUR_MS };

/** `draw` is in [0, 1). */
export function nextFailure(
  { expiresAtMs, failure: before }: Certificate,
  { kind, retryAfterMs }: { readonly kind: FailureKind; readonly retryAfterMs: number },
  { draw, now }: { readonly draw: number; readonly now: UnixMs },
): Omit<CertificateFailure, "message" | "settings"> {
  const { count = 0, dnsWaits = 0, rejections = 0 } = before ?? {};
  const backoffMs =
    kind === "rejected"
      ? (REJECTED_MS[Math.min(rejections, REJECTED_MS.length - 1)] ?? 0)
      : Math.min(RETRY_MAX_MS[kind], RETRY_FIRST_MS[kind] * 2 ** (kind === "dns" ? dnsWaits : count));
  // Attempts are most frequent around the expiry. Without a chain, that time is 0 and limits nothing.
  const delayMs = Math.min(backoffMs, Math.max(NEAR_EXPIRY_MS, Math.abs(expiresAtMs - now) / 4));
  return {
    count: count + 1,
    rejections: rejections + Number(kind === "rejected"),
    dnsWaits: kind === "rejected" ? 0 : dnsWaits + Number(kind === "dns"),
    retryAtMs: now + Math.ceil(Math.max(delayMs * (1 + draw / 10), Math.min(retryAfterMs, RETRY_AFTER_MAX_MS))),
  };
}

/**
 * Whether the next failure abandons the order, because a CA may never finish one. The count of failures alone is not
 * enough, since a user's retries can fail many times within a minute, so the order must also be an hour old.
 */
export function givesUpOrder({ failure, order }: Certificate, now: UnixMs): boolean {
  return ((failure?.count ?? 0) + 1) % ORDER_FAILURES_MAX === 0 && now - (order?.createdAtMs ?? 0) >= HOUR_MS;
}

/** At two thirds of the lifetime, but not at once if the CA backdates by a large part of it. */
export function renewalTime({ expiresAtMs, notBeforeMs }: Bundle, now: UnixMs): UnixMs {
  return Math.ceil(Math.max(notBeforeMs + ((expiresAtMs - notBeforeMs) * 2) / 3, now + (expiresAtMs - now) / 3));
}

/** Applies the CA's suggestion, within bounds that prevent both a loop of renewals and a late one. */
export function withinWindow(
  { expiresAtMs, issuedAtMs, renewAtMs }: Certificate,
  { endAtMs, retryAfterMs, startAtMs }: RenewalWindow,
  { draw, now }: { readonly draw: number; readonly now: UnixMs },
): Pick<Certificate, "renewAtMs" | "renewalCheckAtMs"> {
  const lifeMs = expiresAtMs - issuedAtMs;
  const isInside = startAtMs <= renewAtMs && renewAtMs <= endAtMs;
  const chosen = isInside ? renewAtMs : startAtMs + draw * (endAtMs - startAtMs);
  const earliest = issuedAtMs + Math.min(HOUR_MS, lifeMs / 2);
  return {
    renewAtMs: Math.ceil(Math.min(Math.max(chosen, earliest), issuedAtMs + lifeMs * 0.8)),
    renewalCheckAtMs: nextCheck(now, retryAfterMs),
  };
}

export function nextCheck(now: UnixMs, retryAfterMs: number): UnixMs {
  return now + Math.ceil(Math.min(CHECK_MS.max, Math.max(CHECK_MS.min, retryAfterMs || CHECK_MS.usual)));
}

export interface RenewalWindow {
  readonly startAtMs: UnixMs;
  readonly endAtMs: UnixMs;
  readonly retryAfterMs: number;
}
