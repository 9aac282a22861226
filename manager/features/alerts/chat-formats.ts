// Converts a webhook message for the chat services that reject or ignore the standard payload. Messages are stored in
// the standard format, so that a manager of any version can send them.

import { unescaped } from "./message.ts";

export interface Delivery {
  readonly url: string;
  readonly body: string;
}

const DISCORD_HOST = /(^|\.)discord(app)?\.com$/;
/** With /slack appended, Discord takes the standard payload. */
const DISCORD_PATH = /^\/api(\/v\d+)?\/webhooks\/[^/]+\/[^/]+\/?$/;
const DISCORD_LENGTH_MAX = 2_000;
const TEAMS_HOST = /\.(logic\.azure|api\.powerplatform)\.(com|us)$/;
/** Keeps the card well below the 28 KB that Teams accepts. */
const TEAMS_LENGTH_MAX = 5_000;

export function formatForReceiver(delivery: Delivery): Delivery {
  const url = new URL(delivery.url);
  if (DISCORD_HOST.test(url.hostname) && DISCORD_PATH.test(url.pathname)) return forDiscord(url, delivery.body);
  return TEAMS_HOST.test(url.hostname) ? { ...delivery, body: withCard(delivery.body) } : delivery;
}

function forDiscord(url: URL, body: string): Delivery {
  // Otherwise Discord reports success before it has saved the message.
  url.searchParams.set("wait", "true");
  const content = linesOf(body, DISCORD_LENGTH_MAX).join("\n");
  return { url: url.href, body: JSON.stringify({ content, allowed_mentions: { parse: [] } }) };
}

/** Keeps the standard fields, because such a URL may also belong to a workflow that reads them. */
function withCard(body: string): string {
  // Unlike a TextBlock, a TextRun is not interpreted as Markdown.
  const blocks = linesOf(body, TEAMS_LENGTH_MAX).map((text) => ({
    type: "RichTextBlock",
    inlines: [{ type: "TextRun", text }],
  }));
  const content = {
    $schema: "http://adaptivecards.io/schemas/adaptive-card.json",
    type: "AdaptiveCard",
    version: "1.2",
    body: blocks,
  };
  const attachments = [{ contentType: "application/vnd.microsoft.card.adaptive", contentUrl: null, content }];
  return JSON.stringify({ ...(JSON.parse(body) as object), type: "message", attachments });
}

/** If the text is too long, shortens each line rather than dropping the last alerts. */
function linesOf(body: string, lengthMax: number): readonly string[] {
  const text = unescaped((JSON.parse(body) as { readonly text: string }).text);
  const lines = text.split("\n");
  if (text.length <= lengthMax) return lines;
  const share = Math.floor(lengthMax / lines.length) - 1;
  return lines.map((line) => (line.length <= share ? line : shortened(line, share)));
}

/** Closes a code span that the cut leaves open, so that its text is not interpreted. */
function shortened(line: string, length: number): string {
  const start = line.slice(0, length - 2).toWellFormed();
  return start.split("`").length % 2 === 0 ? `${start}…\`` : `${start}…`;
}
