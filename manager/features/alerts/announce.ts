// The pass that turns alerts into webhook messages, grouped by event and rate limited. The commit that stores a message
// also marks its alerts as announced, so a new leader does not create a duplicate.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { WebhookMessage } from "../../../proto/gen/alerts.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { type NormalizedAlert, subscribesTo } from "../../../proto/model/monitoring/webhook.ts";
import { type NewId, type Pass, earlier } from "../../mechanisms/passes/pass.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { messageBody } from "./message.ts";

/** How long to wait for more alerts to group, and the minimum interval between messages of one event and status. */
const GATHER_MS = 2_000;
const INTERVAL_MS = 30_000;
/** Alerts per message. This leaves room in one run for a message to every webhook. */
const ALERTS_MAX = 50;

export class AnnouncePass implements Pass {
  readonly name = "announce";
  readonly carriesOn = true;
  readonly #newId: NewId;
  /** Keyed by group. */
  readonly #lastAtMs = new Map<string, UnixMs>();
  #next: UnixMs | null = null;

  constructor(newId: NewId) {
    this.#newId = newId;
  }

  observe({ kind }: StoreEvent): void {
    if (kind === "alert" || kind === "webhook") this.#next = 0;
  }

  run(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    if (this.#next !== null && this.#next <= now)
      this.#next = tx.webhooks.count() === 0 ? removeAllAlerts(tx, now, limit) : this.#announceDue(tx, now, limit);
    return this.#next;
  }

  #announceDue(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
    const unannounced = tx.alerts.all().filter((alert) => !alert.announced || alert.resolved);
    unannounced.sort((a, b) => a.meta.updatedAtMs - b.meta.updatedAtMs);
    const wakes: UnixMs[] = [];
    for (const [group, alerts] of Map.groupBy(unannounced, ({ announced, event }) => `${event} ${announced}`)) {
      const [first] = alerts;
      if (first === undefined) continue;
      const dueAtMs = Math.max(first.meta.updatedAtMs + GATHER_MS, (this.#lastAtMs.get(group) ?? 0) + INTERVAL_MS);
      // A wait beyond the interval means that the clock was set back, so the group is announced at once.
      if (dueAtMs > now && dueAtMs <= now + INTERVAL_MS) {
        wakes.push(dueAtMs);
        continue;
      }
      if (this.#announce(tx, { first, alerts: alerts.slice(0, ALERTS_MAX) }, limit)) this.#lastAtMs.set(group, now);
      // Commit one group at a time, because messages are sent in version order.
      return now;
    }
    return earlier(wakes);
  }

  /** Returns false if the transaction is full. */
  #announce(
    tx: WriteTx,
    { alerts, first }: { readonly first: NormalizedAlert; readonly alerts: readonly NormalizedAlert[] },
    limit: number,
  ): boolean {
    const { announced, event } = first;
    const body = messageBody(tx, { event, status: announced ? "resolved" : "firing", alerts, atMs: tx.atMs });
    const messages = tx.webhooks
      .all()
      .filter((webhook) => subscribesTo(webhook, event))
      .map(({ id }) => withMeta(WebhookMessage.create({ id: this.#newId(), webhookId: id, body })));
    if (!tx.fits(limit, [...messages, ...alerts])) return false;
    for (const message of messages) tx.webhookMessages.create(message);
    for (const alert of alerts) {
      if (announced) tx.alerts.remove(alert.id);
      else tx.alerts.update({ ...alert, announced: true });
    }
    return true;
  }
}

/** Removes all alerts once the last webhook is gone. */
function removeAllAlerts(tx: WriteTx, now: UnixMs, limit: number): UnixMs | null {
  for (const alert of tx.alerts.all()) {
    if (!tx.fits(limit, [alert])) return now;
    tx.alerts.remove(alert.id);
  }
  return null;
}
