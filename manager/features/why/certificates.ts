// Explains for `tsswarm why` which of a service's hosts lack a certificate, or cannot renew it.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { type CertificateStatus, CertificateStatus_State as State } from "../../../proto/gen/routes.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { routesOf } from "../../../proto/model/routes/routes.ts";
import { decidingCertificate } from "../../mechanisms/routing/certificates/sharing.ts";
import { certificateStatus } from "../../mechanisms/routing/certificates/status.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

const NOTES_MAX = 100;

export function certificateNotes(view: ReadTx, { spec }: NormalizedService, now: UnixMs): readonly string[] {
  const notes = routesOf(spec).flatMap((route) =>
    route.hosts.flatMap((host) => noteOn(view, certificateStatus(view, route, host, now)) ?? []),
  );
  return [...new Set(notes)].slice(0, NOTES_MAX);
}

function noteOn(view: ReadTx, { awaitsDns, expiresAtMs, host, message, state }: CertificateStatus): string | undefined {
  const expiry = new Date(expiresAtMs).toISOString();
  if (awaitsDns === true) return `${host} has no certificate yet: it is waiting for the DNS job and its TXT record`;
  if (state === State.PENDING) return `${host} has no certificate yet: it is being obtained`;
  if (state === State.EXPIRED)
    return `the certificate of ${host} expired at ${expiry}${message === "" ? "" : `: ${message}`}`;
  if (message === "") return undefined;
  if (state === State.VALID && decidingCertificate(view, host)?.failure === undefined)
    return `clients may reject the certificate of ${host}: ${message}`;
  return state === State.VALID
    ? `the certificate of ${host} expires at ${expiry} and has not been replaced: ${message}`
    : `${host} has no certificate: ${message}`;
}
