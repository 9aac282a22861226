// What monitoring reports about certificates: the alert condition and the metrics.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { Certificate } from "../../../proto/gen/certificates.ts";
import { RouteConfig_Tls } from "../../../proto/gen/route-specs.ts";
import type { Finding } from "../../../proto/model/monitoring/conditions.ts";
import { type MetricFamily, gauge } from "../../../proto/model/monitoring/metrics.ts";
import { enumValueName } from "../events/attributes.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

const FAILURES = 3;
const WARNING_MS_MAX = 14 * 86_400_000;

export function certificateTrouble(certificate: Certificate | undefined, now: UnixMs): Finding {
  if (certificate?.unusedSinceMs !== 0) return "well";
  // The wildcard has one alert for all its hosts.
  if (certificate.followsWildcard === true) return "well";
  const { chainPem, expiresAtMs, failure, host: objectName, source } = certificate;
  if (chainPem !== "" && now >= warningTime(certificate)) {
    const occurrence = now >= expiresAtMs ? "expired" : "expires";
    const advice = source === RouteConfig_Tls.SECRET ? "renew it with `tsswarm secret set`" : "its renewal is late";
    const reason = `it ${occurrence} at ${new Date(expiresAtMs).toISOString()}: ${failure?.message ?? advice}`;
    return { objectName, occurrence, reason };
  }
  if (failure === undefined) return chainPem === "" ? "undecided" : "well";
  const isLasting = failure.count >= FAILURES || failure.retryAtMs === 0;
  return isLasting ? { objectName, occurrence: "failing", reason: failure.message } : "undecided";
}

/** When time alone next changes the finding. */
export function nextTrouble(certificate: Certificate | undefined, now: UnixMs): UnixMs | undefined {
  return certificate && [warningTime(certificate), certificate.expiresAtMs].find((atMs) => atMs > now);
}

/** When the alert about the expiry begins. That is after any renewal is due, so a renewal on time raises none. */
function warningTime({ expiresAtMs, issuedAtMs }: Certificate): UnixMs {
  return expiresAtMs - Math.min(WARNING_MS_MAX, Math.floor((expiresAtMs - issuedAtMs) / 6));
}

export function certificateFamilies(view: ReadTx): readonly MetricFamily[] {
  const used = view.certificates.all().filter(({ unusedSinceMs }) => unusedSinceMs === 0);
  if (used.length === 0) return [];
  const labelsOf = ({ host, source }: Certificate): Record<string, string> => ({
    host,
    source: enumValueName(RouteConfig_Tls, source) ?? "",
  });
  const issued = used.filter(({ chainPem }) => chainPem !== "");
  return [
    gauge(
      "tsswarm_route_certificate_expiry_timestamp_seconds",
      "When the certificate that routers serve for a host expires.",
      issued.map((each) => ({ labels: labelsOf(each), value: each.expiresAtMs / 1_000 })),
    ),
    gauge(
      "tsswarm_route_certificate_failures",
      "Consecutive failed attempts to obtain a host's certificate.",
      used.map((each) => ({ labels: labelsOf(each), value: each.failure?.count ?? 0 })),
    ),
  ];
}
