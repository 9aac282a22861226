// The webhook flags against the real API, and the daemon's POST against real servers on loopback.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type Server, createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { type Duplex, Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import { webhookPoster } from "../../../../deploy/daemon/outbound/post-webhook.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { addCluster } from "../../../support/manager/cluster-state.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { makeCertificates } from "../../../support/registry/certificates.ts";
import { startSocksProxy } from "../../../support/servers/socks-proxy.ts";
import { type CommandOutcome, runCommand } from "../../../support/cli/run-command.ts";
import { StackCluster } from "../../../support/clusters/stack-cluster.ts";
import { SECRET, hookAt } from "../../../support/fixtures/webhooks.ts";

const { url: HOOK } = hookAt("a");

async function swarm({ control }: StackCluster, line: string, input = ""): Promise<CommandOutcome> {
  const ran = await runCommand(["swarm", ...line.split(" ")], {
    stdin: Readable.from([Buffer.from(`\uFEFF${input}\r\n`, "utf16le")]),
    control: {
      getCluster: (request) => control.getCluster(request, LOCAL),
      updateCluster: (request) => control.updateCluster(request, LOCAL),
      setRedis: (request) => control.setRedis(request, LOCAL),
      setWebhook: (request) => control.setWebhook(request, LOCAL),
      listWebhooks: (request) => control.listWebhooks(request, LOCAL),
      removeWebhook: (request) => control.removeWebhook(request, LOCAL),
    },
  });
  assert.doesNotMatch(ran.out + ran.err, /hush/);
  return ran;
}

test("a webhook's secret is shown once, and setting the same URL again changes only the specified fields", async () => {
  const cluster = new StackCluster();
  const stored = (): unknown =>
    cluster.fake.view.webhooks.all().map(({ events, secret, url }) => [url, secret, events]);
  const [secret] = /whsec_\S+/.exec((await swarm(cluster, "update --webhook -", HOOK)).out) ?? [];
  assert.doesNotMatch((await swarm(cluster, `update --webhook ${HOOK} --webhook-events disk,node-down`)).out, /whsec/);
  assert.deepEqual(stored(), [[HOOK, secret, ["disk", "node-down"]]]);
  await swarm(cluster, `update --webhook ${HOOK} --webhook-secret-file -`, SECRET);
  assert.deepEqual(stored(), [[HOOK, SECRET, ["disk", "node-down"]]]);
  assert.match((await swarm(cluster, "webhook ls")).out, /https:\/\/a.example +disk,node-down +0 +0 +0/);
  await swarm(cluster, `update --webhook-rm ${HOOK}`);
  assert.deepEqual(stored(), []);
});

test("rejects invalid webhook flags without printing the URL, and before creating a swarm", async () => {
  const cases = [
    ["init --webhook a.example/hush", /invalid webhook URL/],
    ["init --webhook ftp://a.example/hush", /invalid webhook URL/],
    [`init --webhook ${HOOK} --webhook-events disks`, /"disks": choose from all, crash-loop/],
    [`init --webhook ${HOOK} --webhook-secret-file -`, /invalid webhook secret/],
    [`init --webhook ${HOOK} --webhook-ca -`, /contains no certificate/],
    ["init --webhook - --webhook-secret-file -", /only one/],
    ["update --webhook - --redis-url-stdin", /only one/],
    ["update --webhook-events disk", /need --webhook URL/],
    [`update --webhook-rm ${HOOK}`, /webhook with this URL not found/],
    ["webhook test", /has no webhook/],
  ] as const;
  for (const [line, reason] of cases) assert.match((await swarm(new StackCluster(), line, "hush")).err, reason);
});

test("an update that is rejected halfway reports which flags took effect", async () => {
  const cluster = new StackCluster();
  await addCluster(cluster.fake.store);
  const late = await swarm(cluster, "update --task-history-limit 7 --webhook-rm none");
  assert.match(late.err, /^Swarm updated in part: --task-history-limit took effect.\n.*none not found/);
  const early = await swarm(cluster, `update --redis-rm --cert-expiry 1s --webhook ${HOOK}`);
  assert.match(early.err, /in part: --redis-rm took effect/);
  assert.equal(cluster.fake.view.webhooks.count(), 0);
});

async function listen(t: TestContext, server: Server): Promise<string> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

function post(url: string, { caPem = "", environment = {} } = {}): Promise<unknown> {
  const poster = webhookPoster(systemClock, () => Promise.resolve(environment));
  return poster({ url, caPem, headers: {}, body: "é" }, LOCAL.signal);
}

test("a POST sends the URL's credentials, follows no redirect, and waits for no body", async (t) => {
  const seen: unknown[] = [];
  const server = createServer(({ headers, url }, response) => {
    seen.push([url, headers.authorization, headers["content-length"]]);
    response.writeHead(307, { location: "/other", "retry-after": "7" }).write("without end");
  });
  assert.deepEqual(await post(`http://me:a%40b%@${await listen(t, server)}/x?y`), { status: 307, retryAfterMs: 7_000 });
  assert.deepEqual(seen, [["/x?y", `Basic ${btoa("me:a@b%")}`, "2"]]);
});

test("a private CA is trusted where configured, also through a proxy, and no error has the proxy's password", async (t) => {
  const { caPem, server: pair } = await makeCertificates({ names: ["hook.invalid"] });
  const server = createTlsServer({ cert: pair.certPem, key: pair.keyPem }, (_request, response) => response.end());
  const url = `https://${await listen(t, server)}/hush`;
  await assert.rejects(post(url), {
    message: "certificate signed by unknown authority: specify the CA with --webhook-ca",
  });
  assert.deepEqual(await post(url, { caPem }), { status: 200 });
  const proxy = createServer().on("connect", (request, socket: Duplex) => {
    if (request.url === "hook.invalid:443")
      socket.write("HTTP/1.1 200 OK\r\n\r\n", () => server.emit("connection", socket));
    else socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
  });
  const environment = { HTTPS_PROXY: `http://me:hush@${await listen(t, proxy)}` };
  assert.deepEqual(await post("https://hook.invalid/", { caPem, environment }), { status: 200 });
  await assert.rejects(post("https://other.invalid/", { environment }), {
    message: "failed to open a tunnel (through the proxy)",
  });
});

test("posts through a SOCKS5 proxy", async (t) => {
  const address = await listen(
    t,
    createServer((_request, response) => response.end()),
  );
  const proxy = await startSocksProxy(t, Number(address.split(":")[1]));
  const environment = { HTTP_PROXY: `socks5://${proxy.host}` };
  assert.deepEqual(await post("http://hook.invalid/", { environment }), { status: 200 });
  assert.deepEqual(proxy.targets, ["hook.invalid:80"]);
});
