// Decides what to store for one host, given its routes. It copies users' certificates from secrets, and leaves the
// other sources to issuer.ts.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { type Certificate, CertificateFailure } from "../../../../proto/gen/certificates.ts";
import { RouteConfig_Tls as Tls } from "../../../../proto/gen/route-specs.ts";
import { isWildcard } from "../../../../proto/model/routes/hosts.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { Claim } from "./claims.ts";
import { NO_ORDER, currentSettings } from "./origin.ts";
import { ownOrigin, ownWarning, readOwn, whyNotCurrent } from "./own.ts";
import { FROM_WILDCARD, isReadyToShare, wildcardToFollow } from "./sharing.ts";
import { whyNoAcme } from "./status.ts";

export interface Desired {
  /** Undefined if nothing should be stored. */
  readonly certificate: Certificate | undefined;
  /** When time alone changes the result. */
  readonly wakeAtMs?: UnixMs;
}

const DAY_MS = 86_400_000;
const UNUSED_MS_MAX = 90 * DAY_MS;
/**
 * How long a host waits before it orders its own certificate, after the wildcard that it shared is gone. The wildcard's
 * service may only be being recreated, and an order for each of its hosts could exhaust the CA's weekly limit.
 */
const WILDCARD_RETURN_MS = 3_600_000;
const WILDCARD_IS_GONE =
  "the wildcard whose certificate it shares has no route: add one, set up ACME, or give this route cert=SECRET or tls=none";
const NO_CHAIN = {
  chainPem: "",
  keyPem: "",
  origin: "",
  owner: "",
  warning: undefined,
  issuedAtMs: 0,
  expiresAtMs: 0,
  renewAtMs: 0,
  renewalCheckAtMs: 0,
} satisfies Partial<Certificate>;

/** `before` has only its ID and host if nothing is stored yet. */
export function desiredCertificate(view: ReadTx, before: Certificate, claims: readonly Claim[], now: UnixMs): Desired {
  const stored = { ...before, followsWildcard: undefined };
  const [claim] = claims;
  if (claim === undefined) return unused(stored, now);
  const wildcard = wildcardToFollow(view, stored, claims, now);
  if (wildcard !== undefined) return following(stored, { wildcard, now });
  if (claim.source === Tls.NONE) {
    // ACME or the wildcard is gone. Browsers remember redirects, so HTTPS continues for as long as it can.
    const isCopy = stored.origin === FROM_WILDCARD;
    const isKept = (isCopy || stored.source === Tls.ACME) && stored.unusedSinceMs === 0 && stored.owner === "";
    if (!isKept || stored.expiresAtMs <= now) return unused(stored, now);
    const message = isCopy ? WILDCARD_IS_GONE : whyNoAcme(view, stored.host);
    return { certificate: withoutSource(stored, message), wakeAtMs: stored.expiresAtMs };
  }
  const { source } = claim;
  const isSwitch = stored.source !== source;
  const hasLostWildcard = before.followsWildcard === true && stored.expiresAtMs > now && !isSwitch;
  const waitMs = Math.min(WILDCARD_RETURN_MS, Math.floor((stored.expiresAtMs - now) / 4));
  const certificate: Certificate = {
    ...stored,
    ...(hasLostWildcard && source === Tls.ACME ? { renewAtMs: now + waitMs } : {}),
    ...(mayServe(stored, claims, now) ? {} : NO_CHAIN),
    ...(isSwitch ? { ...NO_ORDER, failure: undefined } : {}),
    ...(isWildcard(stored.host) && (isSwitch || stored.unusedSinceMs > 0) ? { shareable: true } : {}),
    source,
    unusedSinceMs: 0,
  };
  if (source === Tls.SECRET) return fromSecrets(view, certificate, claim, now);
  const obstacle = source === Tls.ACME ? whyNoAcme(view, stored.host) : undefined;
  if (obstacle !== undefined) return { certificate: withoutSource(certificate, obstacle) };
  const isStale = certificate.failure?.settings !== currentSettings(view, certificate);
  return { certificate: isStale ? { ...certificate, failure: undefined } : certificate };
}

function following(
  stored: Certificate,
  { now, wildcard }: { readonly wildcard: Certificate; readonly now: UnixMs },
): Desired {
  const { chainPem, expiresAtMs, issuedAtMs, keyPem, source } = wildcard;
  const follower = { ...stored, ...NO_ORDER, source, failure: undefined, unusedSinceMs: 0, followsWildcard: true };
  if (!isReadyToShare(wildcard, now))
    return { certificate: stored.origin === FROM_WILDCARD ? follower : { ...follower, ...NO_CHAIN } };
  const copy = { ...NO_CHAIN, chainPem, keyPem, issuedAtMs, expiresAtMs, origin: FROM_WILDCARD };
  return { certificate: { ...follower, ...copy }, wakeAtMs: expiresAtMs };
}

/** Whether the stored chain may serve the host until its replacement exists. */
function mayServe(stored: Certificate, claims: readonly Claim[], now: UnixMs): boolean {
  // Invariant: a key from a secret is never served for a host that only other services have, except as a wildcard's
  // copy.
  if (stored.owner !== "") return claims.some(({ owner }) => owner === stored.owner);
  return stored.unusedSinceMs === 0 || (stored.source === claims[0]?.source && stored.expiresAtMs > now);
}

/**
 * For a host that no route uses. Its chain, order and backoff stay stored for a while, because getting them again would
 * count against the CA's rate limits.
 */
function unused(stored: Certificate, now: UnixMs): Desired {
  const isWorthKeeping = stored.chainPem !== "" || stored.order !== undefined || (stored.failure?.retryAtMs ?? 0) > 0;
  const isCopied = stored.owner !== "" || stored.source === Tls.SECRET || stored.origin === FROM_WILDCARD;
  if (!isWorthKeeping || isCopied) return removed(stored, now);
  const unusedSinceMs = stored.unusedSinceMs || now;
  const wakeAtMs =
    stored.chainPem === "" ? unusedSinceMs + DAY_MS : Math.min(stored.expiresAtMs, unusedSinceMs + UNUSED_MS_MAX);
  return wakeAtMs <= now ? removed(stored, now) : { certificate: { ...stored, unusedSinceMs }, wakeAtMs };
}

/** A host stays stored while it has TXT records to remove. */
function removed(stored: Certificate, now: UnixMs): Desired {
  if (stored.dnsRecords.length === 0) return { certificate: undefined };
  const unusedSinceMs = stored.unusedSinceMs || now;
  return { certificate: { ...stored, ...NO_CHAIN, ...NO_ORDER, failure: undefined, unusedSinceMs } };
}

function withoutSource(certificate: Certificate, message = ""): Certificate {
  const failure = CertificateFailure.create({ message, count: 1, settings: "off" });
  return { ...certificate, ...NO_ORDER, failure };
}

function fromSecrets(view: ReadTx, certificate: Certificate, { owner, route }: Claim, now: UnixMs): Desired {
  const origin = ownOrigin(view, route);
  if (certificate.origin === origin) return { certificate: { ...certificate, owner, failure: undefined } };
  const failed = (message: string, retryAtMs = 0): Desired => ({
    certificate: {
      ...certificate,
      failure: CertificateFailure.create({ message, count: 1, retryAtMs, settings: origin }),
    },
    ...(retryAtMs === 0 ? {} : { wakeAtMs: retryAtMs }),
  });
  const { failure } = certificate;
  if (failure?.settings === origin && failure.retryAtMs === 0) return { certificate };
  const found = readOwn(view, { ...route, hosts: [certificate.host] });
  if (found.kind !== "bundle") return failed(found.reason);
  const { chainPem, expiresAtMs, keyPem, notBeforeMs } = found;
  const reason = whyNotCurrent(found, now);
  if (reason !== undefined)
    return failed(`in secret ${route.certSecret}, ${reason}`, notBeforeMs > now ? notBeforeMs : 0);
  const chain = { ...NO_CHAIN, chainPem, keyPem, origin, owner, expiresAtMs, issuedAtMs: notBeforeMs };
  return { certificate: { ...certificate, ...chain, failure: undefined, warning: ownWarning(route, found) } };
}
