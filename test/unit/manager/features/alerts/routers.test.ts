// The webhook with the list of healthy routers, from their reports to its delivery.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Alerts } from "../../../../../manager/features/alerts/alerts.ts";
import { announceRouters } from "../../../../../manager/features/alerts/announce-routers.ts";
import { formatForReceiver } from "../../../../../manager/features/alerts/chat-formats.ts";
import type { PostWebhook } from "../../../../../manager/features/alerts/sender.ts";
import { setWebhook } from "../../../../../manager/features/alerts/webhooks.ts";
import { Routers } from "../../../../../manager/mechanisms/dispatcher/network/routers.ts";
import { monitoringRisks } from "../../../../../manager/features/readiness/protection.ts";
import { silentLogger as logger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { WebhookMessage } from "../../../../../proto/gen/alerts.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { RouterReport } from "../../../../../proto/gen/routes.ts";
import { subscribesTo } from "../../../../../proto/model/monitoring/webhook.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { RoutingCluster } from "../../../../support/clusters/routing-cluster.ts";
import { type Body, hookAt } from "../../../../support/fixtures/webhooks.ts";
import { LOCAL } from "../../../../support/manager/manager-group.ts";

const OK = { failing: false };
const FAILING = { failing: true };
const BOTH = { n1: OK, n2: OK };

/** Starts after the first list was delivered. */
async function open(t: TestContext) {
  const cluster = await RoutingCluster.open();
  const { clock, store } = cluster;
  const receiver = { status: 200, bodies: [] as Body[] };
  const post: PostWebhook = ({ body }) => {
    if (receiver.status === 200) receiver.bodies.push(JSON.parse(body) as Body);
    return Promise.resolve(receiver);
  };
  let isDispatching = false;
  const routers = new Routers(() => (isDispatching ? cluster.feed.routers : undefined));
  const deps = { clock, logger, post, random: seededRandom(1), routers, store };
  let resign = (): Promise<unknown> => Promise.resolve();
  t.after(() => resign());
  const elect = async (): Promise<void> => {
    await resign();
    cluster.newLeader();
    isDispatching = false;
    const term = new AbortController();
    const running = Promise.all([announceRouters(deps, term.signal), new Alerts(deps).lead(term.signal)]);
    resign = () => {
      term.abort();
      return running;
    };
    await cluster.settle();
    isDispatching = true;
  };
  let seen = 0;
  /** Repeats the reports each second, and returns what was delivered since the last call. */
  const during = async (seconds: number, reports: Record<string, Partial<RouterReport>>): Promise<string[]> => {
    for (let second = 0; second < seconds; second++) {
      for (const [id, report] of Object.entries(reports)) routers.take(id, { ...RouterReport.create(), ...report });
      await clock.advance(1_000);
    }
    const bodies = receiver.bodies.slice(seen);
    seen += bodies.length;
    return bodies.map((body) => body.routers?.map(({ name }) => name).join() ?? body.event);
  };
  const subscribe = (...events: string[]) => setWebhook(deps, { ...hookAt("dns"), events }, LOCAL);
  await elect();
  await subscribe("routers");
  assert.deepEqual(await during(4, BOTH), ["n1,n2"]);
  return { cluster, during, elect, receiver, subscribe };
}

test("a list has the nodes' addresses or those of their labels, also as text for chats", async (t) => {
  const { cluster, during, receiver } = await open(t);
  const labels = { "public-address": "203.0.113.2, 2001:db8::2,typo" };
  await cluster.changeNode("n1", (node) => ({ ...node, status: { ...node.status, addr: "10.0.0.1" } }));
  await cluster.changeNode("n2", (node) => ({ ...node, spec: { ...node.spec, labels } }));
  await during(4, BOTH);
  const body = receiver.bodies.at(-1);
  assert.deepEqual(body?.routers, [
    { id: "n1", name: "n1", addresses: ["10.0.0.1"] },
    { id: "n2", name: "n2", addresses: ["203.0.113.2", "2001:db8::2"] },
  ]);
  const chat = formatForReceiver({ url: "https://discord.com/api/webhooks/1/a", body: JSON.stringify(body) });
  assert.match(chat.body, /"\[ROUTERS\] 2 healthy\\n`n1`: `10.0.0.1`\\n`n2`: `203.0.113.2, 2001:db8::2`"/);
});

test("short failures change nothing, and a router that flaps stays out", async (t) => {
  const { during } = await open(t);
  assert.deepEqual(await during(3, { n1: FAILING }), []);
  assert.deepEqual(await during(22, { n1: OK }), []);
  assert.deepEqual(await during(8, { n1: FAILING, n2: OK }), ["n2"]);
  assert.deepEqual(await during(20, BOTH), []);
  assert.deepEqual(await during(8, { n1: FAILING, n2: OK }), []);
  assert.deepEqual(await during(20, BOTH), []);
  assert.deepEqual(await during(14, BOTH), ["n1,n2"]);
});

test("a router returns at once if no other is healthy, and leaves at once when it shuts down", async (t) => {
  const { cluster, during } = await open(t);
  assert.deepEqual(await during(34, {}), [""]);
  assert.deepEqual(await during(3, { n1: OK }), ["n1"]);
  await cluster.changeNode("n1", (node) => ({ ...node, description: { ...node.description, shuttingDown: true } }));
  assert.deepEqual(await during(3, { n1: OK }), [""]);
});

test("a router is not judged by its error", async (t) => {
  const { during } = await open(t);
  assert.deepEqual(await during(8, { n1: { ...OK, error: "port in use" }, n2: {} }), []);
});

test("a new leader waits for reports, and does not repeat the list", async (t) => {
  const { during, elect } = await open(t);
  await elect();
  assert.deepEqual([await during(10, {}), await during(10, { n2: OK }), await during(40, BOTH)], [[], [], []]);
  await elect();
  assert.deepEqual(await during(34, { n2: OK }), ["n2"]);
});

test("a new leader drops the dead one as soon as the others have reported", async (t) => {
  const { cluster, during, elect } = await open(t);
  await elect();
  await cluster.changeNode("n1", (node) => ({ ...node, status: { ...node.status, state: NodeStatus_State.DOWN } }));
  assert.deepEqual([await during(6, {}), await during(3, { n2: OK })], [[], ["n2"]]);
});

test("a receiver that was down gets its alerts and only the latest list, also from a new leader", async (t) => {
  const { cluster, during, elect, receiver, subscribe } = await open(t);
  receiver.status = 503;
  const webhookId = (await subscribe("all", "routers")).webhook?.id ?? "";
  const alert = WebhookMessage.create({ id: "alert", webhookId, body: '{"event":"disk"}' });
  await cluster.write((tx) => tx.webhookMessages.create(withMeta(alert)));
  await during(8, { n1: FAILING, n2: OK });
  await during(8, { n1: OK, n2: FAILING });
  receiver.status = 200;
  await elect();
  assert.deepEqual(await during(4, {}), ["disk", "n1"]);
});

test("only a webhook that names the event gets the list, and gets it again when it is set again", async (t) => {
  const { cluster, during, subscribe } = await open(t);
  for (const [events, lists, hasAlerts] of [
    [[], ["n1,n2"], false],
    [["all"], [], true],
    [["all", "routers"], ["n1,n2"], true],
  ] as const) {
    await subscribe(...events);
    assert.deepEqual(await during(4, BOTH), lists);
    const view = cluster.store.view();
    assert.equal(
      view.webhooks.all().some((webhook) => subscribesTo(webhook, "disk")),
      hasAlerts,
    );
    assert.equal(
      monitoringRisks(view).some(({ id }) => id === "no-webhook"),
      !hasAlerts,
    );
  }
});
