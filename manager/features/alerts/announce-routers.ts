// Queues the list of healthy routers for each webhook that subscribes to it, whenever it changes. The same commit
// stores the list's digest, so a new leader neither repeats nor misses a change.

import { isSwarmError } from "../../../proto/base/errors.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import { WebhookMessage } from "../../../proto/gen/alerts.ts";
import { newId } from "../../../proto/model/ids.ts";
import { ROUTERS_EVENT, subscribesTo } from "../../../proto/model/monitoring/webhook.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { type HealthyRouter, HealthyRouters } from "../../mechanisms/routing/healthy-routers.ts";
import type { RouterStates } from "../../mechanisms/routing/list.ts";
import type { RouterReports } from "../../mechanisms/routing/reports.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";
import { routersBody } from "./message.ts";
import type { SenderOptions } from "./sender.ts";

export interface AnnounceRoutersDeps extends Omit<SenderOptions, "post"> {
  readonly routers: Pick<RouterReports, "subscribe"> & Pick<RouterStates, "statuses">;
}

const EVERY_MS = 2_000;

export function announceRouters(deps: AnnounceRoutersDeps, signal: AbortSignal): Promise<void> {
  const { clock, logger, routers, store } = deps;
  const health = new HealthyRouters(clock);
  const loop = new WorkerLoop(deps);
  const step = async (stop: AbortSignal): Promise<void> => {
    const { nodes, webhooks } = store.view();
    const subscribers = webhooks.all().filter((webhook) => subscribesTo(webhook, ROUTERS_EVENT));
    if (subscribers.length === 0) return;
    loop.wakeWithin(EVERY_MS);
    try {
      const healthy = health.evaluate(routers.statuses().flatMap(({ nodeId }) => nodes.get(nodeId) ?? []));
      if (healthy === undefined) return;
      const digest = sha256Hex(JSON.stringify(healthy));
      for (const { id, routersDigest } of subscribers)
        if (routersDigest !== digest) await queue(deps, id, { digest, healthy });
    } catch (error) {
      if (stop.aborted || !isSwarmError(error)) throw error;
      // The dispatcher may still be starting, or the log may be unavailable.
      logger.debug("failed to announce the healthy routers; retrying", { error: error.message });
    }
  };
  const unsubscribe = routers.subscribe((nodeId, report) => health.take(nodeId, report));
  return loop
    .run(signal, {
      kinds: ["webhook"],
      onCommit: (events) => {
        for (const { action, kind, object } of events)
          if (kind === "node" && action === "remove") health.forget(object.id);
      },
      step,
    })
    .finally(unsubscribe);
}

/** Replaces an undelivered list, so that a receiver that comes back does not apply outdated ones. */
function queue(
  { random, store }: AnnounceRoutersDeps,
  webhookId: string,
  { digest, healthy }: { readonly digest: string; readonly healthy: readonly HealthyRouter[] },
): Promise<void> {
  return store.update((tx) => {
    const webhook = tx.webhooks.get(webhookId);
    if (webhook === undefined || !subscribesTo(webhook, ROUTERS_EVENT)) return;
    for (const { body, id } of tx.webhookMessages.byWebhook(webhookId))
      if ((JSON.parse(body) as { readonly event: string }).event === ROUTERS_EVENT) tx.webhookMessages.remove(id);
    const body = routersBody(tx, healthy, tx.atMs);
    tx.webhookMessages.create(withMeta(WebhookMessage.create({ id: newId(random), webhookId, body })));
    tx.webhooks.update({ ...webhook, routersDigest: digest });
  });
}
