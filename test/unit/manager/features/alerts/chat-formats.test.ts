// Tests the requests that webhooks of Discord and Microsoft Teams receive.

import assert from "node:assert/strict";
import { test } from "node:test";
import { messageBody, signedHeaders } from "../../../../../manager/features/alerts/message.ts";
import { type PostWebhook, Sender } from "../../../../../manager/features/alerts/sender.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { Alert, Webhook } from "../../../../../proto/gen/alerts.ts";
import { memoryStore } from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { SECRET } from "../../../../support/fixtures/webhooks.ts";

const DISCORD = "https://discord.com/api/webhooks/1/token";

/** Sends one alert per reason to an injected client, and checks that the signature covers what was sent. */
async function sent(url: string, reasons: readonly string[]) {
  const clock = new ManualClock();
  const store = memoryStore(clock);
  const alerts = reasons.map((reason, at) => Alert.create({ objectType: "node", objectName: `w${at}`, reason }));
  const stored = messageBody(store.view(), { event: "node-down", status: "firing", alerts, atMs: clock.now() });
  const requests: Parameters<PostWebhook>[0][] = [];
  const post: PostWebhook = (request) => Promise.resolve({ status: 199 + requests.push(request) });
  const sender = new Sender({ store, clock, random: seededRandom(1), logger: silentLogger, post });
  await sender.attempt(
    Webhook.create({ url, secret: SECRET }),
    { id: "1", body: stored },
    new AbortController().signal,
  );
  const [request] = requests;
  assert.ok(request !== undefined);
  assert.deepEqual(request.headers, signedHeaders({ id: "1", body: request.body }, SECRET, clock.now()));
  const parsed = (text: string) => JSON.parse(text) as Record<string, unknown>;
  return { url: request.url, body: parsed(request.body), standard: parsed(stored) };
}

test("Discord gets the text as content that mentions nobody", async () => {
  const { body, url } = await sent(`${DISCORD}?thread_id=7`, ["<@1> &lt; @everyone"]);
  assert.equal(url, `${DISCORD}?thread_id=7&wait=true`);
  assert.deepEqual(body, {
    content: "[FIRING] node `w0` is down: `<@1> &lt; @everyone`",
    allowed_mentions: { parse: [] },
  });
});

test("a long message fits Discord's limit and still names every alert", async () => {
  const { body } = await sent(
    DISCORD,
    Array.from({ length: 12 }, () => "😀".repeat(400)),
  );
  const content = String(body["content"]);
  assert.ok(content.length <= 2_000 && content.isWellFormed());
  assert.equal(content.match(/^\[FIRING\] node `w\d` is down: `[^`]+…`$/gm)?.length, 10);
  assert.match(content, /\nand 2 more$/);
});

test("a Teams workflow gets a card in addition to the standard fields", async () => {
  for (const host of ["prod-1.westeurope.logic.azure.com:443", "default1.e2.environment.api.powerplatform.com"]) {
    const { body, standard } = await sent(`https://${host}/workflows/1/triggers/manual/paths/invoke`, ["[a](b) <c>"]);
    const inlines = [{ type: "TextRun", text: "[FIRING] node `w0` is down: `[a](b) <c>`" }];
    const content = {
      $schema: "http://adaptivecards.io/schemas/adaptive-card.json",
      type: "AdaptiveCard",
      version: "1.2",
      body: [{ type: "RichTextBlock", inlines }],
    };
    const attachments = [{ contentType: "application/vnd.microsoft.card.adaptive", contentUrl: null, content }];
    assert.deepEqual(body, { ...standard, type: "message", attachments });
  }
});

test("other URLs get the standard payload", async () => {
  for (const other of [
    `${DISCORD}/slack`,
    "https://notdiscord.com/api/webhooks/1/a",
    "https://logic.azure.com.test/",
  ]) {
    const { body, standard, url } = await sent(other, ["a"]);
    assert.deepEqual([url, body], [other, standard]);
  }
});
