// Webhook fixtures that never use the network, and the shape of a webhook's payload.

import { SetWebhookRequest } from "../../proto/gen/alerts.ts";

export interface Body {
  readonly text: string;
  readonly event: string;
  readonly status: string;
  readonly alerts: readonly { readonly id: string }[];
}

/** From the Standard Webhooks test vector. */
export const SECRET = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

export function hookAt(host: string): SetWebhookRequest {
  return SetWebhookRequest.create({ url: `https://me:hush@${host}.example/hush?hush`, secret: SECRET });
}
