// Tests that lines count as sent only if the collector had a chance to accept them.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, type Server, type Socket, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { createServer as createTlsServer } from "node:tls";
import { LOG_FILE } from "../../../../agent/container/files.ts";
import { collectorOf } from "../../../../agent/container/logs/collector.ts";
import { Forwarding } from "../../../../agent/container/logs/forwarding.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { makeCertificates } from "../../../support/registry/certificates.ts";
import { untilPasses } from "../../../support/time/until-passes.ts";

const LINES = 400;
const DEPS = { clock: systemClock, random: seededRandom(1), logger: silentLogger, onDropped: () => undefined };
const CONTAINER = { id: "c", name: "c", imageId: "", imageName: "", labels: {}, env: [], args: [], hostname: "h" };

/** Prepares to forward the log of a container that has exited. */
async function forwardingTo(t: TestContext, server: Server, scheme: string): Promise<Forwarding> {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-forward-"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  t.after(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, LOG_FILE), `# 1\n${`1 o F ${"x".repeat(1_000)}\n`.repeat(LINES)}`);
  const address = `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const options = { "syslog-address": address, "syslog-tls-skip-verify": "true" };
  const collector = collectorOf({ driver: "syslog", options }, CONTAINER);
  assert.ok(collector !== undefined);
  const forwarding = new Forwarding(DEPS, dir, { collector, line: 0, unreported: 0, isDone: false });
  forwarding.end();
  return forwarding;
}

test("no line counts as sent to a TLS collector that rejects the client", async (t) => {
  const { certPem, keyPem } = (await makeCertificates()).server;
  const server = createTlsServer({ cert: certPem, key: keyPem, requestCert: true });
  const forwarding = await forwardingTo(t, server, "tcp+tls");
  const stop = new AbortController();
  let attempts = 0;
  server.on("connection", () => ++attempts === 3 && stop.abort());
  await forwarding.run(stop.signal);
  assert.deepEqual([forwarding.progress.line, forwarding.progress.isDone], [0, false]);
});

test("the end of a log reaches a slow collector that writes to the connection", async (t) => {
  const server = createServer({ pauseOnConnect: true });
  const forwarding = await forwardingTo(t, server, "tcp");
  const running = forwarding.run(t.signal);
  const [socket] = (await once(server, "connection")) as [Socket];
  await untilPasses(() => assert.equal(forwarding.progress.line, LINES));
  await setTimeout(100);
  let text = "";
  socket.on("data", (data) => (text += data.toString())).write("hello");
  await Promise.all([once(socket.resume(), "close"), running]);
  assert.equal(text.split("\n").length - 1, LINES);
});
