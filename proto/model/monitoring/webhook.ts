// Validates webhooks, for the CLI and managers. Errors never include a URL or a secret.

import { SwarmError } from "../../base/errors.ts";
import type { Alert, SetWebhookRequest, Webhook, WebhookMessage } from "../../gen/alerts.ts";
import type { Meta } from "../../gen/objects.ts";

export type NormalizedWebhook = Webhook & { readonly meta: Meta };
export type NormalizedAlert = Alert & { readonly meta: Meta };
export type NormalizedWebhookMessage = WebhookMessage & { readonly meta: Meta };

export const ALERT_EVENTS = [
  "crash-loop",
  "node-down",
  "disk",
  "update-failed",
  "no-quorum",
  "certificate",
  "backup-damaged",
  "backup-series",
  "backup-unscheduled",
  "backup-failed",
  "backup-overdue",
  "replica",
  "volume-conflict",
  "volume-unprotected",
  "volume-failover",
  "move-failed",
  "restore-test-failed",
  "manager-missing",
  "manager-replacement",
  "maintenance",
  "maintenance-failed",
  "memory",
  "volume-full",
  "trash",
  "image-outdated",
  "risk",
] as const;
export type AlertEvent = (typeof ALERT_EVENTS)[number];
/** It is not an alert, and "all" excludes it, because receivers of alerts do not expect its payload. */
export const ROUTERS_EVENT = "routers";
const EVENT_CHOICES: readonly string[] = ["all", ...ALERT_EVENTS, ROUTERS_EVENT];

export const SECRET_PREFIX = "whsec_";
export const CA_BYTES_MAX = 16_384;
export const URL_LOST = "its URL was not in the backup: add it again";
const URL_LENGTH_MAX = 4_096;

export function subscribesTo({ events, url }: Webhook, event: string): boolean {
  const hasAllAlerts = events.length === 0 || events.includes("all");
  return url !== "" && (events.includes(event) || (hasAllAlerts && event !== ROUTERS_EVENT));
}

export function signingKey(secret: string): Buffer {
  return Buffer.from(secret.slice(SECRET_PREFIX.length), "base64");
}

/** Returns the parsed URL. Throws InvalidArgument. */
export function checkWebhook({ caPem, events, secret, url }: SetWebhookRequest): URL {
  const parsed = checkEndpoint({ caPem, url }, "webhook");
  const unknown = events.find((event) => !EVENT_CHOICES.includes(event));
  if (unknown !== undefined)
    throw invalid(`webhook event ${JSON.stringify(unknown.slice(0, 40))}`, `choose from ${EVENT_CHOICES.join(", ")}`);
  const key = signingKey(secret);
  if (secret !== SECRET_PREFIX + key.toString("base64") || key.length < 24 || key.length > 64)
    throw invalid(
      "webhook secret",
      'it must be 24 to 64 bytes, in the format of: echo "whsec_$(openssl rand -base64 32)"',
    );
  return parsed;
}

/** Returns the parsed URL. Throws InvalidArgument. */
export function checkEndpoint({ caPem, url }: Pick<Webhook, "caPem" | "url">, of: "webhook" | "heartbeat"): URL {
  const parsed = /^https?:\/\/[^\s/]\S*$/i.test(url) ? URL.parse(url) : null;
  if (parsed === null) throw invalid(`${of} URL`, "it must be http://HOST/PATH or https://HOST/PATH, without spaces");
  if (url.length > URL_LENGTH_MAX) throw invalid(`${of} URL`, `it is longer than ${URL_LENGTH_MAX} characters`);
  if (caPem.length > CA_BYTES_MAX) throw invalid(`${of} CA`, `it is larger than ${CA_BYTES_MAX / 1_024} KiB`);
  if (caPem.includes("PRIVATE KEY"))
    throw invalid(`${of} CA`, "it contains a private key; provide only the certificate");
  if (caPem !== "" && parsed.protocol !== "https:") throw invalid(`${of} CA`, "it requires an https:// URL");
  return parsed;
}

function invalid(what: string, advice: string): SwarmError {
  return new SwarmError("InvalidArgument", `invalid ${what}: ${advice}`);
}
