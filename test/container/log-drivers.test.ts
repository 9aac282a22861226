// Where containers' logs are stored, and how the syslog driver copes with absent and slow collectors.

import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { type AddressInfo, type Socket, createServer } from "node:net";
import { dirname, join } from "node:path";
import { type TestContext, after, test } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import type { EngineContainer } from "../../agent/index.ts";
import { openCgroups } from "../../native/index.ts";
import { logFields } from "../../proto/model/task/log-driver.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import { makeCertificates } from "../support/registry/certificates.ts";
import { NEVER, type TestEngine, logOf, openEngine } from "./support/engine.ts";
import { makeTestBed } from "./support/tiny-root.ts";

const bed = makeTestBed();
const node = await openEngine(bed, "state");
const FORCE = { force: true, volumes: true };
const SMALL = { "max-size": "64k", "max-file": "2" };

after(async () => {
  await Promise.all(node.engine.list().map((container) => container.remove(FORCE)));
  node.close();
  await openCgroups().removeTree(bed.cgroupParent, NEVER);
  bed.remove();
});

async function ran(script: string, driver: string, options = {}, on: TestEngine = node): Promise<EngineContainer> {
  const container = { ...logFields({ driver, options }), labels: { team: "a", other: "b" }, env: ["TOKEN=secret"] };
  const started = await on.run(script, { container });
  await started.wait("not-running", NEVER);
  return started;
}

function collect(received: string[]): (socket: Socket) => void {
  return (socket) => {
    let rest = "";
    socket.on("error", () => undefined);
    socket.on("data", (data) => {
      const lines = `${rest}${data.toString()}`.split("\n");
      rest = lines.pop() ?? "";
      received.push(...lines);
    });
  };
}

function listen(t: TestContext, path: string, onConnection: (socket: Socket) => void): void {
  const server = createServer(onConnection).listen(path);
  t.after(() => server.close());
}

function messages(received: readonly string[]): string[] {
  return received.map((line) => line.replace(/^.*?\]: /, ""));
}

function dropped({ logs }: TestEngine): number {
  return logs.metrics()[0]?.points.reduce((sum, { value }) => sum + value, 0) ?? NaN;
}

/** Checks that each line of `seq 1 total` arrived in order or was counted, and returns how many were counted. */
async function untilAccounted(received: readonly string[], total: number): Promise<number> {
  await untilPasses(() => assert.equal(messages(received.slice(-1))[0], String(total)));
  let [next, missing] = [1, 0];
  for (const message of messages(received)) {
    const count = Number(/^tsswarm: (\d+) log lines are missing here$/.exec(message)?.[1] ?? 0);
    if (count === 0) assert.equal(message, String(next));
    [next, missing] = [next + (count || 1), missing + count];
  }
  return missing;
}

test("json-file uses Docker's layout, stores only the selected variables and is removed with its container", async () => {
  const options = { tag: "{{.ImageName}}/{{.ID}}", labels: "team", "env-regex": "^FR" };
  const container = await ran("echo hello", "json-file", options);
  const { id, logPath, name } = container.view();
  assert.equal(logPath, join(bed.base, "state", "logs", id, `${id}-json.log`));
  const { time, ...line } = JSON.parse(readFileSync(logPath, "utf8")) as { time: string };
  const attrs = { team: "a", FROM: "image", tag: `tiny/${id.slice(0, 12)}` };
  assert.deepEqual(line, { log: "hello\n", stream: "stdout", attrs });
  assert.ok(Date.parse(time) > 0);
  assert.deepEqual(readdirSync(dirname(logPath)).sort(), [`${id}-json.log`, "config.v2.json"].sort());
  assert.deepEqual(JSON.parse(readFileSync(join(dirname(logPath), "config.v2.json"), "utf8")), {
    ID: id,
    Name: `/${name}`,
    Image: "sha256:1",
    LogPath: logPath,
    Config: { Image: "tiny", Labels: { team: "a", other: "b" }, Tty: false },
  });
  await container.remove(FORCE);
  assert.equal(existsSync(dirname(logPath)), false);
});

test("a container with the text log of an earlier release keeps that format", async () => {
  const isJson = (container: EngineContainer): boolean => readFileSync(container.view().logPath, "utf8")[0] === "{";
  const first = await openEngine(bed, "upgraded");
  const older = await first.create("echo old");
  writeFileSync(older.view().logPath, "");
  await older.start();
  await older.wait("not-running", NEVER);
  const newer = await ran("echo new", "", {}, first);
  first.close();
  const second = await openEngine(bed, "upgraded");
  const again = [older, newer].map(({ id }) => second.engine.find(id));
  for (const container of again) await container.start();
  assert.deepEqual(await Promise.all(again.map(logOf)), [
    ["old", "old"],
    ["new", "new"],
  ]);
  const others = [await ran("echo x", "fluentd", {}, second), await ran("echo x", "local", {}, second)];
  assert.deepEqual([...again, ...others].map(isJson), [false, true, true, false]);
  second.close();
});

test("syslog sends each line once across runs, over UDP and TLS, and logs still works", async (t) => {
  const received: string[] = [];
  const udp = createSocket("udp4").on("message", (data) => received.push(data.toString().trimEnd()));
  const { caPem, server } = await makeCertificates();
  const tls = createTlsServer({ cert: server.certPem, key: server.keyPem }, collect(received));
  await Promise.all([once(udp.bind(0, "127.0.0.1"), "listening"), once(tls.listen(0, "127.0.0.1"), "listening")]);
  t.after(() => [udp.close(), tls.close()]);
  const address = { "syslog-address": `udp://127.0.0.1:${udp.address().port}` };
  const container = await ran("echo x >>/n; wc -l </n", "syslog", { ...address, tag: "web" });
  await container.start();
  assert.deepEqual(await logOf(container), ["1", "2"]);
  await untilPasses(() => assert.deepEqual(messages(received), ["1", "2"]));
  assert.match(received[0] ?? "", /^<30>\w{3} [ \d]\d \d\d:\d\d:\d\d web\[\d+\]: 1$/);

  writeFileSync(join(bed.base, "ca.pem"), caPem);
  const secure = { "syslog-address": `tcp+tls://127.0.0.1:${(tls.address() as AddressInfo).port}` };
  const options = { ...secure, "syslog-format": "rfc5424", "syslog-facility": "local0", tag: "db" };
  const refused = once(tls, "tlsClientError");
  await ran("echo untrusted", "syslog", options);
  await refused;
  await ran("echo oops >&2", "syslog", { ...options, "syslog-tls-ca-cert": join(bed.base, "ca.pem") });
  await untilPasses(() => assert.equal(received.length, 3));
  const [, length, message = ""] = /^(\d+) (<131>1 \S+Z w1 db \d+ db - oops)$/.exec(received[2] ?? "") ?? [];
  assert.equal(Number(length), message.length + 1);
});

test("without a collector a container finishes, and the next daemon sends the rest after its removal", async (t) => {
  const path = join(bed.base, "absent");
  const first = await openEngine(bed, "absent-state");
  const container = await ran("seq 1 20000", "syslog", { "syslog-address": `unix://${path}`, ...SMALL }, first);
  const dir = dirname(container.view().logPath);
  await container.remove(FORCE);
  await untilPasses(() => assert.ok(dropped(first) > 10_000));
  first.close();
  const received: string[] = [];
  listen(t, path, collect(received));
  const second = await openEngine(bed, "absent-state");
  t.after(second.close);
  assert.ok((await untilAccounted(received, 20_000)) >= dropped(first));
  await untilPasses(() => assert.equal(existsSync(dir), false));
});

test("a collector that stops reading does not block the container, and every line is sent or counted", async (t) => {
  const path = join(bed.base, "slow");
  const stalled: Socket[] = [];
  listen(t, path, (socket) => stalled.push(socket));
  const before = dropped(node);
  const script = "echo 1; sleep 0.2; seq 2 200000";
  await ran(script, "syslog", { "syslog-address": `unix://${path}`, ...SMALL });
  const received: string[] = [];
  await untilPasses(() => assert.equal(stalled.length, 1));
  stalled.forEach(collect(received));
  const missing = await untilAccounted(received, 200_000);
  assert.ok(missing > 0);
  assert.equal(dropped(node) - before, missing);
});
