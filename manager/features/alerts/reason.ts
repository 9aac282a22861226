// Prepares the reason of an alert for webhooks and listings, which are read outside the cluster.

import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { redactReason } from "../../../proto/model/monitoring/redact-reason.ts";

const REASON_LENGTH_MAX = 1_000;

export function alertReason(reason: string): string {
  return sanitizeLine(redactReason(reason)).slice(0, REASON_LENGTH_MAX).toWellFormed();
}
