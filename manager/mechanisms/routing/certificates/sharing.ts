// Decides which hosts share the certificate of the wildcard above them. Such a host stores a copy, so routers treat it
// like any other, and it keeps HTTPS when the wildcard's route goes.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { Certificate } from "../../../../proto/gen/certificates.ts";
import { RouteConfig_Tls as Tls } from "../../../../proto/gen/route-specs.ts";
import { canValidate } from "../../../../proto/model/routes/certificates.ts";
import { isWildcard, wildcardOf } from "../../../../proto/model/routes/hosts.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { Claim } from "./claims.ts";
import { acmeOf, currentOrigin, sourceOfChain } from "./origin.ts";

type View = Pick<ReadTx, "certificates">;

/** The origin of a copy. */
export const FROM_WILDCARD = "wildcard";

/** The wildcard's certificate, if a route uses it. */
export function wildcardAbove(view: View, host: string): Certificate | undefined {
  const name = wildcardOf(host);
  if (name === host || !isWildcard(name)) return undefined;
  return view.certificates.byHost(name).find(({ unusedSinceMs }) => unusedSinceMs === 0);
}

/** The certificate whose orders and failures decide what the host gets: its own, or the wildcard's that it shares. */
export function decidingCertificate(view: View, host: string): Certificate | undefined {
  const [stored] = view.certificates.byHost(host);
  return (stored?.followsWildcard === true ? wildcardAbove(view, host) : undefined) ?? stored;
}

/** Whether the chain is valid, and not left over from another source. */
export function isReadyToShare(wildcard: Certificate, now: UnixMs): boolean {
  return wildcard.expiresAtMs > now && sourceOfChain(wildcard) === wildcard.source;
}

/** Whether an issued chain is old, or from a previous CA. */
function isDue(view: ReadTx, { origin, renewAtMs, source }: Certificate, now: UnixMs): boolean {
  return source !== Tls.SECRET && (renewAtMs <= now || origin !== currentOrigin(view, source));
}

/** Undefined if the host needs its own certificate, or gets none. */
export function wildcardToFollow(
  view: ReadTx,
  stored: Certificate,
  claims: readonly Claim[],
  now: UnixMs,
): Certificate | undefined {
  const wildcard = wildcardAbove(view, stored.host);
  const source = claims[0]?.source;
  if (wildcard?.shareable !== true || source === Tls.SECRET) return undefined;
  const isReady = isReadyToShare(wildcard, now);
  const ownSource = stored.expiresAtMs > now ? sourceOfChain(stored) : undefined;
  // A certificate that works is renewed until the wildcard's can replace it.
  if (!isReady && ownSource !== undefined) return undefined;
  if (ownSource === wildcard.source && isDue(view, wildcard, now)) return undefined;
  // Without DNS-01, nothing renews the wildcard's certificate, but the host can use HTTP-01.
  if (source === wildcard.source)
    return source !== Tls.ACME || canValidate(acmeOf(view), wildcard.host) ? wildcard : undefined;
  // The wildcard's key may be a deployer's, who must not be able to impersonate the dashboard.
  const dashboard = view.clusters.all()[0]?.spec.router?.dashboard;
  if (claims.some(({ route }) => route.tls !== Tls.AUTO || route === dashboard)) return undefined;
  // Clients that trust a certificate from ACME may not trust one from another source.
  if (ownSource === Tls.ACME && wildcard.source !== Tls.ACME) return undefined;
  return source === Tls.NONE || (wildcard.source === Tls.SECRET && isReady) ? wildcard : undefined;
}
