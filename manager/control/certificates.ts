// Handlers for certificates, and the storage of the EAB key, which is kept out of the cluster's spec.

import { SwarmError, invalid, preconditionError } from "../../proto/base/errors.ts";
import { sha256Hex } from "../../proto/base/sha256.ts";
import {
  type GetRouteCaResponse,
  Issuer,
  Issuer_Kind,
  type RetryCertificateRequest,
  type RetryCertificateResponse,
} from "../../proto/gen/certificates.ts";
import { type AcmeConfig, RouteConfig_Tls } from "../../proto/gen/route-specs.ts";
import { checkEabKey } from "../../proto/model/routes/acme.ts";
import { withMeta } from "../../proto/model/service/stack.ts";
import { issuerOf } from "../certificates/origin.ts";
import { DNS_WAITS_MAX } from "../certificates/schedule.ts";
import { decidingCertificate } from "../certificates/sharing.ts";
import type { Store } from "../store/store.ts";
import type { ReadTx, WriteTx } from "../store/tx.ts";
import { notFound } from "./resolve.ts";

export function getRouteCa(view: ReadTx): GetRouteCaResponse {
  const ca = issuerOf(view, Issuer_Kind.INTERNAL);
  if (ca !== undefined) return { certPem: ca.certPem };
  throw new SwarmError("NotFound", "the cluster has no internal CA yet: the first route with tls=internal creates it");
}

/** Skips the backoff and the DNS check of a failed order. */
export function retryCertificate(store: Store, { host }: RetryCertificateRequest): Promise<RetryCertificateResponse> {
  return store.update((tx) => {
    const certificate = decidingCertificate(tx, host.toLowerCase());
    if (certificate?.unusedSinceMs !== 0) throw notFound("certificate for", host.slice(0, 255));
    const { failure, source } = certificate;
    if (failure === undefined) throw preconditionError(`no order for ${host} has failed`);
    if (source !== RouteConfig_Tls.ACME || failure.retryAtMs === 0)
      throw preconditionError(`a retry cannot help ${host}: ${failure.message}`);
    tx.certificates.update({
      ...withMeta(certificate),
      failure: { ...failure, retryAtMs: tx.atMs, dnsWaits: DNS_WAITS_MAX },
    });
    return {};
  });
}

/** Keeps, replaces or removes the EAB key to match the new settings. Throws InvalidArgument. */
export function storeEabKey(
  tx: WriteTx,
  { after, before }: Readonly<Record<"before" | "after", AcmeConfig | undefined>>,
  key: string | undefined,
): void {
  const keyId = after?.eabKeyId ?? "";
  if (key === undefined && keyId === (before?.eabKeyId ?? "")) return;
  if ((key === undefined) !== (keyId === ""))
    throw invalid("external account binding needs both --acme-eab-kid and --acme-eab-key-file");
  const stored = issuerOf(tx, Issuer_Kind.BINDING);
  if (stored?.key === key) return;
  if (stored !== undefined) tx.issuers.remove(stored.id);
  if (key === undefined) return;
  checkEabKey(key);
  // A new ID makes failed orders start again.
  const id = sha256Hex(Buffer.from(`${stored?.id ?? ""} ${tx.version} ${tx.atMs}`)).slice(0, 25);
  tx.issuers.create(withMeta(Issuer.create({ id, kind: Issuer_Kind.BINDING, key })));
}
