// Registers the passes, workers and calls that raise the features' alerts and send them to webhooks.

import type { PassBasics, Worker, FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { type ListAlertsDeps, listAlerts } from "./list.ts";
import type { StagedPasses } from "../../mechanisms/registration/stages.ts";
import { AlertPass } from "./alert-pass.ts";
import { AnnouncePass } from "./announce.ts";
import { type AnnounceRoutersDeps, announceRouters } from "./announce-routers.ts";
import type { Alerts } from "./alerts.ts";
import { type WebhookDeps, setWebhook, listWebhooks, testWebhook, removeWebhook } from "./webhooks.ts";
import { paged, asHandler } from "../../mechanisms/calls/handlers.ts";

export function passes({ alertChecks, newId }: PassBasics & Pick<ListAlertsDeps, "alertChecks">): StagedPasses {
  return { alerts: [new AlertPass(newId, alertChecks), new AnnouncePass(newId)] };
}

export function workers(deps: AnnounceRoutersDeps & { readonly alerts?: Alerts | undefined }): readonly Worker[] {
  return [(signal) => announceRouters(deps, signal), async (signal) => deps.alerts?.lead(signal)];
}

export function handlers(deps: ListAlertsDeps & WebhookDeps): FeatureHandlers {
  return {
    listAlerts: paged(deps.clock, () => listAlerts(deps)),
    setWebhook: (request, context) => setWebhook(deps, request, context),
    listWebhooks: asHandler((_request, context) => listWebhooks(deps.store.view(), context)),
    testWebhook: ({ ref }, { signal }) => testWebhook(deps, ref, signal),
    removeWebhook: ({ ref }) => removeWebhook(deps, ref),
  };
}
