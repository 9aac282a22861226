// Builds webhook messages: JSON with a `text` field for chat servers, signed as specified at
// https://www.standardwebhooks.com. The recommended `type` field is omitted, because Mattermost reads it as the post
// type and accepts only its own values.

import { createHmac } from "node:crypto";
import type { UnixMs } from "../../../proto/base/clock.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import type { Alert, WebhookMessage } from "../../../proto/gen/alerts.ts";
import { ROUTERS_EVENT, signingKey } from "../../../proto/model/monitoring/webhook.ts";
import { withBackupAges } from "../../../proto/model/volume/backup-age.ts";
import type { HealthyRouter } from "../../mechanisms/routing/healthy-routers.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";

export interface AlertNotification {
  readonly event: string;
  readonly status: "firing" | "resolved";
  readonly alerts: readonly Alert[];
  readonly atMs: UnixMs;
}

export type Message = Pick<WebhookMessage, "id" | "body">;

const LINES_MAX = 10;
/**
 * These follow the object's name. Removing an object also resolves its alert, so no phrase claims that it is healthy.
 */
const PHRASES: Readonly<Record<string, Readonly<Record<AlertNotification["status"], string>>>> = {
  "crash-loop": { firing: "is in a crash loop", resolved: "is no longer in a crash loop" },
  "node-down": { firing: "is down", resolved: "is no longer down" },
  "manager-missing": { firing: "is missing a manager", resolved: "is no longer waiting for a manager" },
  "manager-replacement": { firing: "ran a manager replacement", resolved: "has no recent manager replacement" },
  disk: { firing: "is nearly out of disk space", resolved: "is no longer low on disk space" },
  memory: { firing: "is nearly out of memory", resolved: "is no longer low on memory" },
  "volume-full": { firing: "is nearly full", resolved: "is no longer nearly full" },
  trash: { firing: "needs the space of its trash", resolved: "no longer needs the space of its trash" },
  "image-outdated": { firing: "has an outdated image", resolved: "is no longer reported as outdated" },
  risk: { firing: "was found", resolved: "is gone or accepted" },
  "update-failed": { firing: "failed to update", resolved: "no longer has a failed update" },
  certificate: { firing: "needs attention", resolved: "no longer needs attention" },
  "backup-damaged": { firing: "did not pass its check", resolved: "no longer has a failed check" },
  "backup-series": { firing: "began a new series", resolved: "no longer needs a choice of series" },
  "backup-unscheduled": { firing: "lost a schedule", resolved: "no longer needs a schedule" },
  "backup-failed": { firing: "failed", resolved: "is no longer failing" },
  "backup-overdue": { firing: "is overdue", resolved: "is no longer overdue" },
  replica: { firing: "has an outdated or missing replica", resolved: "no longer has an outdated or missing replica" },
  maintenance: { firing: "is restarting its nodes", resolved: "is no longer restarting its nodes" },
  "maintenance-failed": {
    firing: "did not complete an upgrade or reboot",
    resolved: "has no recent failed upgrade or reboot",
  },
  "volume-unprotected": { firing: "cannot fail over by itself", resolved: "is no longer reported as unprotected" },
  "volume-failover": { firing: "failed over", resolved: "no longer has lost writes to recover" },
  "move-failed": { firing: "failed to move", resolved: "no longer has a failed move" },
  "restore-test-failed": { firing: "failed its restore test", resolved: "no longer has a failed restore test" },
  "volume-conflict": { firing: "has conflicting copies", resolved: "no longer has conflicting copies" },
  "no-quorum": { firing: "cannot reach a quorum of managers", resolved: "has a quorum of managers again" },
};

export function firingPhrase(event: string): string {
  return PHRASES[event]?.firing ?? event;
}

export function messageBody(view: ReadTx, notification: AlertNotification): string {
  return JSON.stringify(payload(view, notification));
}

export function routersBody(view: ReadTx, routers: readonly HealthyRouter[], atMs: UnixMs): string {
  const lines = routers
    .slice(0, LINES_MAX)
    .map(({ addresses, name }) => `${quoted(name)}: ${quoted(addresses.join(", ") || "no valid address")}`);
  if (routers.length > LINES_MAX) lines.push(`and ${routers.length - LINES_MAX} more`);
  return JSON.stringify({
    ...payload(view, { event: ROUTERS_EVENT, status: "firing", alerts: [], atMs }),
    text: [`[ROUTERS] ${routers.length} healthy`, ...lines].join("\n"),
    routers,
  });
}

function payload(view: ReadTx, { alerts, atMs, event, status }: AlertNotification): object {
  const lines = alerts.slice(0, LINES_MAX).map(({ objectName, objectType, reason }) => {
    const why = status === "firing" && reason !== "" ? `: ${quoted(withBackupAges(reason, atMs))}` : "";
    return `[${status.toUpperCase()}] ${objectType} ${quoted(objectName)} ${PHRASES[event]?.[status] ?? event}${why}`;
  });
  if (alerts.length > LINES_MAX) lines.push(`and ${alerts.length - LINES_MAX} more`);
  return {
    text: event === "test" ? "[TEST] tsswarm alerts will be delivered here" : lines.join("\n"),
    event,
    status,
    timestamp: new Date(atMs).toISOString(),
    cluster: view.clusters.all()[0]?.id,
    alerts: alerts.map(({ id, meta, objectId, objectName, objectType, reason }) => ({
      id,
      object: { type: objectType, id: objectId, name: objectName },
      reason,
      since: new Date(meta?.createdAtMs ?? atMs).toISOString(),
    })),
  };
}

export function signedHeaders({ body, id }: Message, secret: string, atMs: UnixMs): Record<string, string> {
  const seconds = Math.floor(atMs / 1_000);
  const signature = createHmac("sha256", signingKey(secret)).update(`msg_${id}.${seconds}.${body}`).digest("base64");
  return { "webhook-id": `msg_${id}`, "webhook-timestamp": String(seconds), "webhook-signature": `v1,${signature}` };
}

/** Formats text as code, so that chat servers do not turn it into a mention or a link. */
function quoted(text: string): string {
  const escaped = sanitizeLine(text).replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
  return `\`${escaped.replaceAll("`", "'")}\``;
}

/** Reverses the escaping of a message's text, which only Slack and Mattermost expect. */
export function unescaped(text: string): string {
  return text.replaceAll("&lt;", "<").replaceAll("&gt;", ">").replaceAll("&amp;", "&");
}
