// The calls that show the internal CA and retry a failed certificate order.

import { SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import {
  type GetRouteCaResponse,
  Issuer_Kind,
  type RetryCertificateRequest,
  type RetryCertificateResponse,
} from "../../../proto/gen/certificates.ts";
import { RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { issuerOf } from "../../mechanisms/routing/certificates/origin.ts";
import { DNS_WAITS_MAX } from "../../mechanisms/routing/certificates/schedule.ts";
import { decidingCertificate } from "../../mechanisms/routing/certificates/sharing.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { notFound } from "../../mechanisms/calls/resolve.ts";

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
