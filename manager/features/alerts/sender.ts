// Delivers an outbox's messages, in order per webhook and independently of other webhooks. This file owns the retry
// policy. The HTTP client is injected.

import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import { Backoff } from "../../../proto/base/backoff.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import type { Random } from "../../../proto/base/random.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { Webhook } from "../../../proto/gen/alerts.ts";
import { URL_LOST } from "../../../proto/model/monitoring/webhook.ts";
import type { Store } from "../../persistence/store/store.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";
import { formatForReceiver } from "./chat-formats.ts";
import { type Message, signedHeaders } from "./message.ts";
import type { Outbox, Outcome } from "./outbox.ts";

/** Sends one request. If there is no response, throws a SwarmError that does not reveal the URL. */
export type PostWebhook = (
  request: Pick<Webhook, "url" | "caPem"> & {
    readonly headers: Readonly<Record<string, string>>;
    readonly body: string;
  },
  signal: AbortSignal,
) => Promise<{ readonly status: number; readonly retryAfterMs?: number }>;

export interface SenderOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  readonly post: PostWebhook;
}

type Attempt = Outcome & { readonly retryAfterMs?: number };

const TIMEOUT_MS = 15_000;
const RETRY = { firstMs: 2_000, maxMs: 300_000 };
const RETRY_AFTER_MAX_MS = 3_600_000;
const AGE_MAX_MS = 86_400_000;
/** Queue limit per webhook, beyond which the oldest messages are dropped, and how often a long backoff rechecks it. */
const WAITING_MAX = 100;
const COUNT_EVERY_MS = 30_000;
/** Statuses that are not retried: the message would be rejected again and block the queue. */
const FINAL: ReadonlySet<number> = new Set([400, 410, 413, 422]);

export class Sender {
  /** Totals since this manager started. */
  readonly counts: Record<Outcome["result"], number> = { delivered: 0, failed: 0, dropped: 0 };
  readonly #options: SenderOptions;
  readonly #pauses = new Set<{ readonly webhookId: string; readonly end: () => void }>();

  constructor(options: SenderOptions) {
    this.#options = options;
  }

  run(outbox: Outbox, signal: AbortSignal): Promise<void> {
    const loop = new WorkerLoop(this.#options, outbox.changed);
    return loop.run(signal, {
      kinds: ["webhookMessage"],
      onCommit: (events) => {
        for (const { kind, object, old } of events)
          if (kind === "webhook" && (old?.secret !== object.secret || old.caPem !== object.caPem))
            this.retryNow(object.id);
      },
      step: () => {
        for (const { webhookId } of outbox.waiting())
          loop.start(webhookId, (stop) => this.#drain(outbox, webhookId, stop));
      },
    });
  }

  /** Cuts the webhook's current backoff short. */
  retryNow(webhookId: string): void {
    for (const pause of this.#pauses) if (pause.webhookId === webhookId) pause.end();
  }

  async attempt(
    { caPem, secret, url }: Pick<Webhook, "caPem" | "secret" | "url">,
    message: Message,
    signal: AbortSignal,
  ): Promise<Attempt> {
    const { clock, post } = this.#options;
    if (url === "") return { result: "dropped", error: URL_LOST };
    const delivery = formatForReceiver({ url, body: message.body });
    const headers = secret === "" ? {} : signedHeaders({ ...message, ...delivery }, secret, clock.now());
    const request = { ...delivery, caPem, headers };
    try {
      const deadline = { clock, ms: TIMEOUT_MS, what: "the request", parent: signal };
      const { status, retryAfterMs = 0 } = await withDeadline(deadline, (stop) => abortable(post(request, stop), stop));
      if (status >= 200 && status < 300) return { result: "delivered", error: "" };
      const error = `HTTP ${status}${status >= 300 && status < 400 ? ": redirects are not followed" : ""}`;
      return { result: FINAL.has(status) ? "dropped" : "failed", error, retryAfterMs };
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      return { result: "failed", error: error.message };
    }
  }

  async #drain(outbox: Outbox, webhookId: string, signal: AbortSignal): Promise<void> {
    const { clock, logger, random, store } = this.#options;
    const backoff = new Backoff({ ...RETRY, random });
    let waitMs = 0;
    for (;;) {
      signal.throwIfAborted();
      const [message, ...behind] = outbox.waiting().filter((each) => each.webhookId === webhookId);
      if (message === undefined) return;
      const webhook = store.view().webhooks.get(webhookId);
      const fields = { webhook: webhookId, message: `msg_${message.id}` };
      let outcome: Attempt;
      if (webhook === undefined) outcome = { result: "dropped", error: "the webhook was removed" };
      else if (behind.length >= WAITING_MAX) outcome = { result: "dropped", error: "too many messages are queued" };
      else if (waitMs > 0) {
        waitMs = await this.#pause(webhookId, waitMs, signal);
        continue;
      } else outcome = await this.attempt(webhook, message, signal);
      const { error, retryAfterMs = 0 } = outcome;
      if (outcome.result === "delivered") backoff.reset();
      if (outcome.result === "failed") {
        if (backoff.tries === 0) logger.warn("failed to deliver an alert; retrying", { ...fields, error });
        waitMs = Math.max(backoff.nextMs(), Math.min(retryAfterMs, RETRY_AFTER_MAX_MS));
        if (clock.now() - message.meta.createdAtMs > AGE_MAX_MS) outcome = { result: "dropped", error };
      }
      if (outcome.result === "dropped") logger.warn("dropped an alert", { ...fields, error });
      this.counts[outcome.result] += 1;
      // Retry the write, so that a delivered message is not resent while the log is unavailable.
      await retry({ clock, signal, delay: RETRY.firstMs, retryIf: isSwarmError }, () =>
        outbox.record(message, outcome),
      );
    }
  }

  /** Waits for part of `waitMs` and returns the remainder. */
  async #pause(webhookId: string, waitMs: number, signal: AbortSignal): Promise<number> {
    const over = new Notifier();
    let leftMs = waitMs - COUNT_EVERY_MS;
    const end = (): void => {
      leftMs = 0;
      over.raise();
    };
    const pause = { webhookId, end };
    this.#pauses.add(pause);
    const ms = Math.min(waitMs, COUNT_EVERY_MS);
    await over.waitAtMost(this.#options.clock, ms, signal).finally(() => this.#pauses.delete(pause));
    return leftMs;
  }
}
