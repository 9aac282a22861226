// Names what a certificate came from and the settings that an attempt used, so that a change of either is noticed.

import { sha256Hex } from "../../../../proto/base/sha256.ts";
import { type Certificate, Issuer_Kind as Kind } from "../../../../proto/gen/certificates.ts";
import { type AcmeConfig, RouteConfig_Tls } from "../../../../proto/gen/route-specs.ts";
import { type NormalizedIssuer, directoryUrl } from "../../../../proto/model/routes/certificates.ts";
import { dnsFor } from "../../../../proto/model/routes/acme-dns.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";

type View = Pick<ReadTx, "clusters" | "issuers">;

export const NO_ORDER: Partial<Certificate> = { order: undefined, challengeToken: "", challengeResponse: "" };

/** Undefined while ACME is off. */
export function acmeOf(view: Pick<View, "clusters">): AcmeConfig | undefined {
  const acme = view.clusters.all()[0]?.spec.acme;
  return acme?.agreeTos === true ? acme : undefined;
}

/** For the kinds of which there is at most one. */
export function issuerOf(view: Pick<View, "issuers">, kind: Kind): NormalizedIssuer | undefined {
  return view.issuers.all().find((issuer) => issuer.kind === kind);
}

/** The origin that a certificate issued now would have. */
export function currentOrigin(view: View, source: RouteConfig_Tls): string {
  if (source === RouteConfig_Tls.INTERNAL) return `internal ${issuerOf(view, Kind.INTERNAL)?.id ?? ""}`;
  const acme = acmeOf(view);
  return `acme ${acme === undefined ? "off" : digest(directoryUrl(acme))}`;
}

/** Undefined if there is no chain, or it is a copy of a wildcard's. */
export function sourceOfChain({ origin }: Certificate): RouteConfig_Tls | undefined {
  const { ACME: acme, INTERNAL: internal, SECRET: secret } = RouteConfig_Tls;
  return { acme, internal, secret }[origin.replace(/ .*/, "")];
}

export function currentSettings(view: ReadTx, { host, source }: Pick<Certificate, "host" | "source">): string {
  if (source === RouteConfig_Tls.INTERNAL) return "internal";
  const { caPem, directoryUrl: url, eabKeyId, email } = acmeOf(view) ?? {};
  const { constraints, httpPort } = view.clusters.all()[0]?.spec.router ?? {};
  const bindingId = issuerOf(view, Kind.BINDING)?.id;
  const dns = dnsFor(acmeOf(view), host);
  const job = dns && liveServiceNamed(view, dns.job);
  const challenge = dns ? [dns.job, dns.resolvers, job?.id, job?.specVersion] : [httpPort ?? 0, constraints ?? []];
  return digest(JSON.stringify([url, email, caPem, eabKeyId, bindingId, ...challenge]));
}

function digest(text: string): string {
  return sha256Hex(Buffer.from(text)).slice(0, 16);
}
