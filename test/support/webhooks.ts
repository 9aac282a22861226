// Webhooks for tests that post to no network, and the shape of what a webhook gets.

import { SetWebhookRequest } from "../../proto/gen/alerts.ts";

export interface Body {
  readonly text: string;
  readonly event: string;
  readonly status: string;
  readonly alerts: readonly { readonly id: string }[];
}

/** Of the test vector of Standard Webhooks. */
export const SECRET = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw";

export function hookAt(host: string): SetWebhookRequest {
  return SetWebhookRequest.create({ url: `https://me:hush@${host}.example/hush?hush`, secret: SECRET });
}
