// Tests webhook delivery against a fake HTTP endpoint: signing, retries, limits, leader changes, and having no leader.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { Alerts } from "../../../../../manager/features/alerts/alerts.ts";
import { signedHeaders } from "../../../../../manager/features/alerts/message.ts";
import type { PostWebhook } from "../../../../../manager/features/alerts/sender.ts";
import {
  type WebhookDeps,
  listWebhooks,
  setWebhook,
  testWebhook,
} from "../../../../../manager/features/alerts/webhooks.ts";
import { Manager } from "../../../../../manager/app/manager.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { WebhookMessage } from "../../../../../proto/gen/alerts.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { memoryStore } from "../../../../support/manager/cluster-state.ts";
import { LOCAL, ManagerGroup } from "../../../../support/manager/manager-group.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { type Body, SECRET, hookAt } from "../../../../support/fixtures/webhooks.ts";

type Answer = Awaited<ReturnType<PostWebhook>> | "silence";

interface World {
  readonly clock: ManualClock;
  /** Ids of messages. */
  readonly tried: readonly string[];
  readonly queue: (host: string, ids: readonly string[]) => Promise<void>;
  readonly deps: WebhookDeps;
  readonly state: () => unknown;
}

async function world(t: TestContext, answer: (id: string) => Answer): Promise<World> {
  const [clock, random, stop] = [new ManualClock(), seededRandom(1), new AbortController()];
  const store = memoryStore(clock);
  const tried: string[] = [];
  const post: PostWebhook = ({ body }) =>
    new Promise((resolve) => {
      tried.push(body);
      const said = answer(body);
      if (said !== "silence") resolve(said);
    });
  const alerts = new Alerts({ store, clock, random, post, logger: silentLogger });
  const running = alerts.lead(stop.signal);
  t.after(async () => {
    stop.abort();
    await running;
    assert.equal(clock.pending, 0);
  });
  await clock.advance(0);
  return {
    clock,
    tried,
    deps: { alerts, random, store },
    queue: async (host, ids) => {
      const webhookId = (await setWebhook({ store, random }, hookAt(host), LOCAL)).webhook?.id ?? "";
      for (const id of ids)
        await store.update((tx) =>
          tx.webhookMessages.create(withMeta(WebhookMessage.create({ id, webhookId, body: id }))),
        );
    },
    state: () => {
      const { waiting, webhooks } = listWebhooks(store.view(), LOCAL);
      const counted = alerts.metrics()[0]?.points.find(({ labels }) => labels?.["result"] === "dropped")?.value;
      return { ...webhooks[0], waiting: Object.values(waiting)[0], counted };
    },
  };
}

test("the signature matches the Standard Webhooks test vector", () => {
  const message = { id: "p5jXN8AQM9LWM0D4loKWxJek", body: '{"test": 2432232314}' };
  assert.deepEqual(signedHeaders(message, SECRET, 1_614_265_330_999), {
    "webhook-id": "msg_p5jXN8AQM9LWM0D4loKWxJek",
    "webhook-timestamp": "1614265330",
    "webhook-signature": "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
  });
});

test("the manual's example accepts our messages and rejects modified, old or unsigned ones", async () => {
  const page = readFileSync(new URL("../../../../../docs/reference/formats.md", import.meta.url), "utf8");
  const code = encodeURIComponent(/```js\n(.*?)```/s.exec(page)?.[1] ?? "");
  const { verify } = (await import(`data:text/javascript,${code}`)) as { verify: (...args: unknown[]) => boolean };
  const signed = (atMs: number): object => signedHeaders({ id: "1", body: "é" }, SECRET, atMs);
  assert.ok(verify(SECRET, signed(Date.now()), Buffer.from("é")));
  assert.ok(!verify(SECRET, signed(Date.now()), "e"));
  assert.ok(!verify(SECRET, signed(Date.now() - 600_000), "é"));
  assert.ok(!verify(SECRET, {}, "é"));
});

test("delivers messages in order, honours Retry-After, and skips a permanently rejected one", async (t) => {
  const answers = [{ status: 429, retryAfterMs: 100_000 }, { status: 302 }, { status: 204 }, { status: 400 }];
  const { clock, queue, state, tried } = await world(t, () => answers.shift() ?? { status: 200 });
  await queue("a", ["1", "2", "3"]);
  await clock.advance(99_000);
  assert.partialDeepStrictEqual(state(), { waiting: 3, error: "HTTP 429" });
  await clock.advance(6_000);
  assert.deepEqual(tried, ["1", "1", "1", "2", "3"]);
  assert.partialDeepStrictEqual(state(), { waiting: 0, delivered: 2, dropped: 1, counted: 1, error: "" });
});

test("an hour's backoff ends on a new secret, a delivered test message, or manager shutdown", async (t) => {
  const { clock, deps, queue, tried } = await world(t, (id) => ({
    status: id === "1" ? 503 : 200,
    retryAfterMs: 3_600_000,
  }));
  const attempts = async (): Promise<number> => {
    await clock.advance(1_000);
    return tried.filter((id) => id === "1").length;
  };
  await queue("a", ["1"]);
  assert.equal(await attempts(), 1);
  await setWebhook(deps, { ...hookAt("a"), secret: `${SECRET}AAAA` }, LOCAL);
  assert.equal(await attempts(), 2);
  await testWebhook(deps, "https://a.example", LOCAL.signal);
  assert.equal(await attempts(), 3);
});

test("an unresponsive webhook delays no other, and keeps the newest 100 messages", async (t) => {
  const { clock, queue, state, tried } = await world(t, (id) => (id === "other" ? { status: 200 } : "silence"));
  await queue(
    "a",
    Array.from({ length: 105 }, (_, index) => String(index)),
  );
  await queue("b", ["other"]);
  await clock.advance(0);
  assert.deepEqual(tried, ["0", "other"]);
  await clock.advance(20_000);
  assert.equal(tried.at(-1), "5");
  assert.partialDeepStrictEqual(state(), { waiting: 100, dropped: 5, counted: 5 });
});

test("retries a message with backoff and drops it after a day", async (t) => {
  const { clock, queue, state, tried } = await world(t, () => ({ status: 503 }));
  await queue("a", ["1"]);
  await clock.advance(86_000_000);
  assert.partialDeepStrictEqual(state(), { waiting: 1 });
  await clock.advance(1_000_000);
  assert.partialDeepStrictEqual(state(), { waiting: 0, dropped: 1, error: "HTTP 503" });
  assert.ok(tried.length > 288 && tried.length < 600);
});

test("a successful test clears the error of a dropped message", async () => {
  const deps = { store: memoryStore(new ManualClock()), random: seededRandom(1) };
  await setWebhook(deps, hookAt("a"), LOCAL);
  await deps.store.update((tx) => tx.webhooks.all().map((each) => tx.webhooks.update({ ...each, error: "HTTP 410" })));
  await testWebhook(
    { ...deps, alerts: { test: () => Promise.resolve({ error: "" }) } },
    "https://a.example",
    LOCAL.signal,
  );
  assert.equal(deps.store.view().webhooks.all()[0]?.error, "");
});

test("a webhook that an unencrypted backup restored without its URL and secret is repaired by adding it again", async () => {
  const [clock, random] = [new ManualClock(), seededRandom(1)];
  const [store, restored] = [memoryStore(clock), memoryStore(clock)];
  await setWebhook({ store, random }, { ...hookAt("a"), events: ["disk"] }, LOCAL);
  restored.restore(Buffer.concat([...store.save()]), 0);
  await restored.update((tx) => {
    for (const webhook of tx.webhooks.all()) tx.webhooks.update({ ...webhook, url: "", secret: "" });
  });
  assert.match(listWebhooks(restored.view(), LOCAL).webhooks[0]?.error ?? "", /not in the backup/);
  await setWebhook({ store: restored, random }, hookAt("a"), LOCAL);
  const [repaired, original] = [restored, store].map((each) =>
    each
      .view()
      .webhooks.all()
      .map((hook) => ({ ...hook, meta: undefined })),
  );
  assert.deepEqual(repaired, original);
});

test("a new leader sends pending messages with their ids; quorum loss alerts, even after a restart, and elections do not", async (t) => {
  const posts: (Body & { readonly id: string | undefined })[] = [];
  const group = new ManagerGroup({ seed: 1 });
  t.after(() => group.close());
  let status = 503;
  group.postWebhook = ({ body, headers }) => {
    posts.push({ ...(JSON.parse(body) as Body), id: headers["webhook-id"] });
    return Promise.resolve({ status });
  };
  const [m1, m2, m3] = [await group.init(), await group.addManager(), await group.addManager()];
  await group.settle(group.leader().control.setWebhook(hookAt("a"), LOCAL));
  // No agent runs here.
  await group.until("a node is down", () => posts.length > 0, 60_000);
  group.kill(m1);
  status = 200;
  await group.clock.advance(20_000);
  assert.deepEqual(posts, [posts[0], posts[0]]);

  const quorum = (): typeof posts => posts.filter(({ event }) => event === "no-quorum");
  group.kill(m2);
  await group.clock.advance(20_000);
  group.kill(m3);
  await group.restart(m3);
  await group.clock.advance(20_000);
  await group.restart(m2);
  await group.clock.advance(20_000);
  assert.deepEqual(
    quorum().map((post) => post.status),
    ["firing", "firing", "resolved"],
  );
  assert.match(quorum()[0]?.text ?? "", /1 of 3 managers is reachable/);
  assert.equal(quorum()[0]?.id, quorum()[1]?.id);
});

test("quorum loss is resolved after --force-new-cluster, and the message survives restarts until delivered", async (t) => {
  const posts: Body[] = [];
  const group = new ManagerGroup({ seed: 2 });
  t.after(() => group.close());
  const answers = [200, 503];
  group.postWebhook = ({ body }) => {
    posts.push(JSON.parse(body) as Body);
    return Promise.resolve({ status: answers.shift() ?? 200, retryAfterMs: 60_000 });
  };
  const [m1, m2] = [await group.init(), await group.addManager()];
  await group.settle(group.leader().control.setWebhook({ ...hookAt("a"), events: ["no-quorum"] }, LOCAL));
  group.kill(m2);
  await group.clock.advance(25_000);
  group.kill(m1);
  group.run(m1, await group.settle(Manager.forceNewCluster(group.options(m1), LOCAL.signal)));
  for (let run = 0; run < 3; run += 1) {
    await group.clock.advance(20_000);
    group.kill(m1);
    await group.restart(m1);
  }
  assert.deepEqual(
    posts.map(({ status }) => status),
    ["firing", "resolved", "resolved"],
  );
  assert.equal(new Set(posts.map(({ alerts }) => alerts[0]?.id)).size, 1);
});
