// Queues of undelivered webhook messages: one in the store, and one in memory for a manager that has no quorum.

import { Notifier } from "../../../proto/base/notifier.ts";
import type { NormalizedWebhookMessage } from "../../../proto/model/monitoring/webhook.ts";
import type { Store } from "../../persistence/store/store.ts";

export interface Outcome {
  readonly result: "delivered" | "failed" | "dropped";
  readonly error: string;
}

export interface Outbox {
  readonly changed: Notifier;
  /** Oldest first. */
  waiting(): readonly NormalizedWebhookMessage[];
  /** A failed message stays in the queue. */
  record(message: NormalizedWebhookMessage, outcome: Outcome): Promise<void>;
}

export function storedOutbox(store: Store): Outbox {
  return {
    changed: new Notifier(),
    waiting: () =>
      store
        .view()
        .webhookMessages.all()
        .toSorted((a, b) => a.meta.version - b.meta.version),
    record: ({ id, webhookId }, { error, result }) =>
      store.update((tx) => {
        const webhook = tx.webhooks.get(webhookId);
        if (webhook === undefined || tx.webhookMessages.get(id) === undefined) return;
        if (result !== "failed") {
          tx.webhookMessages.remove(id);
          tx.webhooks.update({ ...webhook, error, [result]: webhook[result] + 1 });
        } else if (error !== webhook.error) tx.webhooks.update({ ...webhook, error });
      }),
  };
}

export function memoryOutbox(onRemove: () => void): Outbox & { add(message: NormalizedWebhookMessage): void } {
  const messages = new Set<NormalizedWebhookMessage>();
  const changed = new Notifier();
  return {
    changed,
    add: (message) => {
      messages.add(message);
      changed.raise();
    },
    waiting: () => [...messages],
    record: (message, { result }) => {
      if (result !== "failed" && messages.delete(message)) onRemove();
      return Promise.resolve();
    },
  };
}
