// Describes the certificate of one of a route's hosts for users.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import type { Certificate } from "../../../../proto/gen/certificates.ts";
import { type RouteConfig, RouteConfig_Tls } from "../../../../proto/gen/route-specs.ts";
import { type CertificateStatus, CertificateStatus_State as State } from "../../../../proto/gen/routes.ts";
import { canValidate, certificateSource } from "../../../../proto/model/routes/certificates.ts";
import { dnsFor } from "../../../../proto/model/routes/acme-dns.ts";
import { DEFAULT_HOST } from "../../../../proto/model/routes/hosts.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { acmeOf } from "./origin.ts";
import { decidingCertificate } from "./sharing.ts";

type View = Pick<ReadTx, "certificates" | "clusters">;

const ACME_IS_OFF = "ACME is not set up: run `tsswarm swarm update --acme-email ADDRESS --acme-agree-tos`";

export function certificateStatus(view: View, route: RouteConfig, host: string, now: UnixMs): CertificateStatus {
  const source = certificateSource(route, host, view.clusters.all()[0]?.spec.acme);
  const [stored] = view.certificates.byHost(host);
  const isServed = stored?.unusedSinceMs === 0;
  // With TLS_AUTO, a host uses the certificate that it has: another route's, or one from before ACME was turned off.
  if (isServed && route.tls !== RouteConfig_Tls.NONE) return storedStatus(view, stored, now);
  if (source !== RouteConfig_Tls.NONE) return { host, source, state: State.PENDING, expiresAtMs: 0, message: "" };
  const message = route.tls === RouteConfig_Tls.NONE ? "" : whyNoSource(view, host);
  return { host, source, state: State.NONE, expiresAtMs: 0, message };
}

function storedStatus(view: View, certificate: Certificate, now: UnixMs): CertificateStatus {
  const { chainPem, expiresAtMs, host, source } = certificate;
  const deciding = decidingCertificate(view, host) ?? certificate;
  const about = { host, source, expiresAtMs, message: failureText(deciding) || (deciding.warning ?? "") };
  if (chainPem !== "") return { ...about, state: expiresAtMs > now ? State.VALID : State.EXPIRED };
  if (deciding.failure !== undefined) return { ...about, state: State.FAILED };
  if (source === RouteConfig_Tls.SECRET && deciding.chainPem !== "" && deciding.expiresAtMs <= now) {
    const message = `it shares the certificate of ${deciding.host}, which has expired: renew it with \`tsswarm secret set\``;
    return { ...about, message, state: State.FAILED };
  }
  const awaitsDns = source === RouteConfig_Tls.ACME && dnsFor(acmeOf(view), host) !== undefined;
  return { ...about, state: State.PENDING, ...(awaitsDns && { awaitsDns }) };
}

function failureText({ failure }: Certificate): string {
  if (failure === undefined) return "";
  if (failure.retryAtMs === 0) return failure.message;
  return `${failure.message} (next attempt at ${new Date(failure.retryAtMs).toISOString().slice(0, 19)}Z)`;
}

/** Undefined if ACME can issue the host's certificate. */
export function whyNoAcme(view: View, host: string): string | undefined {
  const acme = acmeOf(view);
  if (!canValidate(acme, host))
    return "ACME cannot issue a wildcard certificate without DNS-01: set up `tsswarm swarm update --acme-dns-job` for its domain";
  return acme === undefined ? ACME_IS_OFF : undefined;
}

function whyNoSource(view: View, host: string): string {
  if (host === DEFAULT_HOST) return "no certificate can be issued for the default host: add cert=SECRET to the route";
  return `${whyNoAcme(view, host) ?? ACME_IS_OFF}, or add cert=SECRET or tls=internal to the route`;
}
