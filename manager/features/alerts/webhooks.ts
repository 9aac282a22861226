// Adds, changes, lists, tests and removes alert webhooks. Only the origin of a webhook's URL is ever displayed.

import { preconditionError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { because } from "../../../proto/base/reason.ts";
import {
  type ListWebhooksResponse,
  type SetWebhookRequest,
  type SetWebhookResponse,
  type TestWebhookResponse,
  Webhook,
} from "../../../proto/gen/alerts.ts";
import type { RemoveResponse } from "../../../proto/gen/control.ts";
import { newId } from "../../../proto/model/ids.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import {
  ROUTERS_EVENT,
  URL_LOST,
  type NormalizedWebhook,
  checkWebhook,
} from "../../../proto/model/monitoring/webhook.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Store } from "../../persistence/store/store.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { notFound, resolve } from "../../mechanisms/calls/resolve.ts";
import { redactFor } from "../../mechanisms/calls/redact.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";

export interface WebhookDeps {
  readonly store: Store;
  readonly random: Random;
  /** Absent if this manager does not send alerts. */
  readonly alerts?: { test(webhook: Webhook, signal: AbortSignal): Promise<TestWebhookResponse> } | undefined;
}

const WEBHOOKS_MAX = 10;

export async function setWebhook(
  { random, store }: WebhookDeps,
  request: SetWebhookRequest,
  context: CallContext,
): Promise<SetWebhookResponse> {
  const { href: url, origin } = checkWebhook(request);
  const { caPem, keepSecret, secret } = request;
  const { created, id } = await store.update((tx) => {
    const all = tx.webhooks.all();
    const same = all.find((each) => each.url === url);
    const before = same ?? all.find((each) => each.url === "" && each.origin === origin);
    const events = request.events.length > 0 ? storedEvents(request.events) : (before?.events ?? []);
    const webhook = {
      ...(before ?? withMeta(Webhook.create({ id: newId(random), origin }))),
      url,
      secret: keepSecret ? (same?.secret ?? secret) : secret,
      error: same?.error ?? "",
      events,
      routersDigest: events.includes(ROUTERS_EVENT) ? "" : undefined,
      ...(caPem !== "" && { caPem }),
    };
    if (before !== undefined) tx.webhooks.update(webhook);
    else if (all.length < WEBHOOKS_MAX) tx.webhooks.create(webhook);
    else
      throw fieldError("url", `the cluster already has ${WEBHOOKS_MAX} webhooks; remove one with --webhook-rm first`);
    return { id: webhook.id, created: same === undefined };
  });
  return { webhook: redactFor(context, "webhook", findWebhook(store.view(), id)), created };
}

/** "all" by itself is stored as an empty list. */
function storedEvents(events: readonly string[]): readonly string[] {
  if (!events.includes("all")) return [...new Set(events)];
  return events.includes(ROUTERS_EVENT) ? ["all", ROUTERS_EVENT] : [];
}

export function listWebhooks(view: ReadTx, context: CallContext): ListWebhooksResponse {
  const all = view.webhooks.all().toSorted((a, b) => a.meta.createdAtMs - b.meta.createdAtMs);
  return {
    webhooks: all.map((each) =>
      redactFor(context, "webhook", each.url === "" ? { ...each, error: URL_LOST, why: because("url-lost") } : each),
    ),
    waiting: Object.fromEntries(all.map(({ id }) => [id, view.webhookMessages.byWebhook(id).length])),
  };
}

/** Also removes its queued messages. */
export function removeWebhook({ store }: WebhookDeps, ref: string): Promise<RemoveResponse> {
  return store.update((tx) => {
    const { id } = findWebhook(tx, ref);
    for (const message of tx.webhookMessages.byWebhook(id)) tx.webhookMessages.remove(message.id);
    tx.webhooks.remove(id);
    return { id };
  });
}

export async function testWebhook(
  { alerts, store }: WebhookDeps,
  ref: string,
  signal: AbortSignal,
): Promise<TestWebhookResponse> {
  if (alerts === undefined) throw preconditionError("this manager does not send alerts");
  const webhook = findWebhook(store.view(), ref);
  const result = await alerts.test(webhook, signal);
  // A successful test clears the stored error. That of a dropped message would otherwise stay until the next alert.
  if (result.error === "" && webhook.error !== "")
    await store.update((tx) => tx.webhooks.update({ ...findWebhook(tx, webhook.id), error: "" }));
  return result;
}

/** Finds a webhook by ID, full URL or origin. */
function findWebhook({ webhooks }: ReadTx, ref: string): NormalizedWebhook {
  const href = URL.parse(ref)?.href;
  const exact = webhooks.all().find(({ url }) => url === href);
  if (exact !== undefined) return exact;
  const named = webhooks.all().filter(({ origin }) => origin === ref);
  if (named.length === 0 && /[/?@]/.test(ref)) throw notFound("webhook", "with this URL");
  return resolve(ref, {
    noun: "webhook",
    byId: (id) => webhooks.get(id),
    byName: () => named,
    all: () => webhooks.all(),
  });
}
