// Sends a manager's webhook messages: stored messages while it is the leader, quorum alerts at any time, and tests.

import { Group } from "../../../proto/base/task-group.ts";
import type { TestWebhookResponse, Webhook } from "../../../proto/gen/alerts.ts";
import { Meta } from "../../../proto/gen/objects.ts";
import { newId } from "../../../proto/model/ids.ts";
import { type MetricFamily, counter } from "../../../proto/model/monitoring/metrics.ts";
import { subscribesTo } from "../../../proto/model/monitoring/webhook.ts";
import { messageBody } from "./message.ts";
import { memoryOutbox, storedOutbox } from "./outbox.ts";
import { type QuorumOptions, derivedId, watchQuorum } from "./quorum.ts";
import { type MarkerOptions, QuorumMarker } from "./quorum-marker.ts";
import { Sender, type SenderOptions } from "./sender.ts";

export class Alerts {
  readonly #options: SenderOptions;
  readonly #sender: Sender;

  constructor(options: SenderOptions) {
    this.#options = options;
    this.#sender = new Sender(options);
  }

  metrics(): MetricFamily[] {
    const points = Object.entries(this.#sender.counts).map(([result, value]) => ({ labels: { result }, value }));
    return [
      counter(
        "tsswarm_webhook_deliveries_total",
        "Webhook messages by result: delivered, failed (will be retried), or dropped.",
        points,
      ),
    ];
  }

  async watch(log: QuorumOptions["log"], dir: Omit<MarkerOptions, "logger">, signal: AbortSignal): Promise<void> {
    const { clock, logger, store } = this.#options;
    const marker = new QuorumMarker({ ...dir, logger });
    let isResolved = false;
    const forgetWhenSent = (): void => {
      if (isResolved && outbox.waiting().length === 0) marker.set(undefined);
    };
    const outbox = memoryOutbox(forgetWhenSent);
    const end = watchQuorum({ clock, log, store, unresolved: await marker.read() }, ({ alert, outage, status }) => {
      const [view, atMs] = [store.view(), clock.now()];
      const body = messageBody(view, { event: alert.event, status, alerts: [alert], atMs });
      const meta = Meta.create({ createdAtMs: atMs });
      for (const { id } of view.webhooks.all().filter((webhook) => subscribesTo(webhook, alert.event)))
        outbox.add({ id: derivedId([alert.id, status, id]), meta, webhookId: id, body });
      isResolved = status === "resolved";
      marker.set(outage);
      forgetWhenSent();
    });
    const group = new Group(signal);
    group.spawn((stop) => marker.run(stop));
    group.spawn((stop) => this.#sender.run(outbox, stop));
    await group.join().finally(end);
  }

  lead(signal: AbortSignal): Promise<void> {
    return this.#sender.run(storedOutbox(this.#options.store), signal);
  }

  /** Makes one unsigned request. Returns its error, which is empty on success. */
  async heartbeat(endpoint: Pick<Webhook, "caPem" | "url">, signal: AbortSignal): Promise<string> {
    const { clock, store } = this.#options;
    const body = messageBody(store.view(), { event: "heartbeat", status: "firing", alerts: [], atMs: clock.now() });
    return (await this.#sender.attempt({ ...endpoint, secret: "" }, { id: "", body }, signal)).error;
  }

  /** Makes one delivery attempt, ahead of any queued messages. */
  async test(webhook: Webhook, signal: AbortSignal): Promise<TestWebhookResponse> {
    const { clock, random, store } = this.#options;
    const body = messageBody(store.view(), { event: "test", status: "firing", alerts: [], atMs: clock.now() });
    const { error } = await this.#sender.attempt(webhook, { id: newId(random), body }, signal);
    if (error === "") this.#sender.retryNow(webhook.id);
    return { error };
  }
}
