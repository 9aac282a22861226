// The remote client over TLS: choosing a manager, staying with it, and explaining failures.

import assert from "node:assert/strict";
import dns from "node:dns";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Duplex } from "node:stream";
import { test } from "node:test";
import { readContext, useContext, writeContext } from "../../../../../deploy/client/contexts/store.ts";
import { lockedPort } from "../../../../../deploy/daemon/autolock/locked-port.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { GrpcClient } from "../../../../../proto/buildkit/client.ts";
import { Cluster } from "../../../../../proto/gen/objects.ts";
import { ImageProgress, ImageUpload, VersionResponse } from "../../../../../proto/gen/local.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { probeLock } from "../../../../../proto/rpc/lock-probe.ts";
import { freePort } from "../../../../http/support/ports.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { OTHER_ROOT, TLS, clientFor, credentials, scratch, serveManager, withData } from "./fixtures.ts";

const named = (name: string) => ({
  rpc: {
    version: () => Promise.resolve(VersionResponse.create({ version: `${VERSION}-${name}` })),
    getCluster: () => Promise.resolve(Cluster.create({ id: name })),
  },
});

test("managers that are down, unavailable, demoted or silent are skipped, with a warning", async (t) => {
  const setups = [{}, { status: 503 }, { role: "active/worker" }, { isSilent: true }, named("good")];
  const managers = await Promise.all(setups.map((setup) => serveManager(t, setup)));
  managers[0]?.stop();
  const urls = managers.map(({ url }) => url);
  const { version, warnings } = await clientFor(t, withData(urls));
  assert.equal(await version(), `${VERSION}-good`);
  assert.match(warnings.join(), new RegExp(`^WARNING: using ${urls[4]}.*${urls[0]}: connection refused$`));
  assert.equal(managers[4]?.sockets.size, 1, "the probe's connection is reused");
  const none = await clientFor(t, withData([urls[0], urls[2]]));
  await assert.rejects(none.version(), /no manager is available:\n.*refused\n.*not a manager$/);
});

test("locked managers are skipped, and named with the remedy", async (t) => {
  const addr = `127.0.0.1:${await freePort()}`;
  const port = lockedPort(addr, silentLogger);
  t.after(() => port.close());
  await port.open();
  port.close();
  assert.equal(await probeLock(addr, t.signal), false);
  await port.open();
  assert.equal(await probeLock(addr, t.signal), true);
  const [locked, good] = [await serveManager(t, { role: "locked" }), await serveManager(t, named("good"))];
  assert.equal(await probeLock(new URL(good.url).host, t.signal), false);
  assert.equal(await (await clientFor(t, withData([`tcp://${addr}`, good.url]))).version(), `${VERSION}-good`);
  const none = await clientFor(t, withData([`tcp://${addr}`, locked.url]));
  await assert.rejects(none.version(), /no manager is available:\n.*swarm unlock.*\n.*swarm unlock/);
});

test("a command waits for an election", async (t) => {
  const setup = { ...named("m1"), status: 503 };
  const { url } = await serveManager(t, setup);
  setTimeout(() => (setup.status = 200), 300);
  assert.equal(await (await clientFor(t, withData([url]))).version(), `${VERSION}-m1`);
});

test("a lost write is not repeated; later cluster calls move on, and node-level calls do not", async (t) => {
  const writes: string[] = [];
  const removing = (name: string) => ({
    rpc: {
      ...named(name).rpc,
      removeService: () => {
        writes.push(name);
        first.stop();
        return Promise.resolve({});
      },
    },
  });
  const [first, second] = [await serveManager(t, removing("m1")), await serveManager(t, removing("m2"))];
  const { client, version } = await clientFor(t, withData([first.url, second.url]));
  const control = await client.control();
  await assert.rejects(control.removeService({ ref: "web" }, t), { code: "Unavailable", message: /was lost/ });
  assert.equal((await control.getCluster({}, t)).id, "m2");
  assert.deepEqual(writes, ["m1"]);
  await assert.rejects(version(), new RegExp(`${first.url}: connection refused`));
});

test("calls keep the daemon's error codes, time limits, and the end of an upload", async (t) => {
  const uploads: string[] = [];
  const rpc = {
    ...named("m1").rpc,
    getService: () => Promise.reject(new SwarmError("OutOfSequence", "größer als 100%")),
    getCluster: () => new Promise(() => undefined),
    async *loadImage(requests: AsyncIterable<ImageUpload>) {
      let count = 0;
      for await (const _request of requests) count++;
      uploads.push(`${count} chunks`);
      yield ImageProgress.create({});
    },
  };
  const { client } = await clientFor(t, withData([(await serveManager(t, { rpc })).url]));
  const [control, local] = [await client.control(), await client.local()];
  const expected = { code: "OutOfSequence", message: "größer als 100%", details: { from: "daemon" } };
  await assert.rejects(control.getService({ ref: "web" }, t), expected);
  await assert.rejects(control.getCluster({}, { signal: t.signal, timeoutMs: 20 }), { code: "DeadlineExceeded" });
  await assert.rejects(control.getNode({ ref: "m1" }, t), /does not know this call/);
  async function* chunks(failure?: Error) {
    for (let at = 0; at < 8; at++)
      yield await Promise.resolve(ImageUpload.create({ part: { $case: "chunk", value: Buffer.alloc(200_000) } }));
    if (failure !== undefined) throw failure;
  }
  await assert.rejects(Array.fromAsync(local.loadImage(chunks(new Error("disk failed")), t)), /disk failed/);
  assert.equal((await Array.fromAsync(local.loadImage(chunks(), t))).length, 1);
  assert.deepEqual(uploads, ["8 chunks"]);
});

test("failures of credentials and certificates say what is wrong", async (t) => {
  const failure = async (setup: object, tls = TLS) =>
    (await clientFor(t, withData([(await serveManager(t, setup)).url], tls))).version();
  const stranger = await credentials(OTHER_ROOT);
  await assert.rejects(failure({}, await credentials(undefined, Date.now() - 5_000)), /certificate expired at 2/);
  await assert.rejects(failure({}, stranger), { code: "Unauthenticated", message: /users were removed.*new context/ });
  await assert.rejects(
    failure({}, { ...stranger, ca: TLS.ca }),
    /credentials are for this cluster|rejected the client/,
  );
  await assert.rejects(failure({ status: 401 }), { code: "Unauthenticated", message: /rejected the credentials/ });
  await assert.rejects(failure({ names: ["other.example"] }), /valid for DNS:other.example, not 127.0.0.1/);
});

test("a command stays with its manager although the name resolves to others too", async (t) => {
  const { url } = await serveManager(t, named("m1"));
  let answers = 0;
  t.mock.method(dns, "lookup", (_name: string, _options: object, done: (error: null, all: object) => void) =>
    done(null, [{ address: `127.0.0.${++answers}`, family: 4 }]),
  );
  const { client, version } = await clientFor(t, withData([url.replace("127.0.0.1", "managers.test")]));
  assert.equal(await version(), `${VERSION}-m1`);
  (await client.dial()).input.destroy();
  assert.equal(answers, 1);
});

test("Docker's TLS flags reach a port whose certificate names the host, and are required for tcp://", async (t) => {
  const { url: host } = await serveManager(t, { ...named("w1"), names: ["127.0.0.1"], role: "active/worker" });
  const dir = scratch(t);
  for (const [name, pem] of Object.entries(TLS)) writeFileSync(join(dir, `${name}.pem`), pem);
  const env = { DOCKER_CERT_PATH: dir };
  assert.equal(await (await clientFor(t, { host, tlsverify: true, env })).version(), `${VERSION}-w1`);
  await assert.rejects((await clientFor(t, { host, env })).version(), /needs a client certificate/);
  await assert.rejects((await clientFor(t, { host, tlskey: join(dir, "ca.pem"), env })).version(), /private key/);
});

test("a saved context follows the managers and retains other endpoints", async (t) => {
  const env = { HOME: scratch(t) };
  let managers = ["tcp://m1.invalid:2377", "tcp://m2.invalid:2377"];
  const { url } = await serveManager(t, { ...named("m1"), managers: () => managers });
  const own = [url, "tcp://public.invalid:443"];
  await writeContext(env, "prod", { version: 1, endpoints: own, tls: TLS });
  for (managers of [managers, ["tcp://m2.invalid:2377", "tcp://m3.invalid:2377"]]) {
    await (await clientFor(t, { context: "prod", env })).version();
    assert.deepEqual(readContext(env, "prod").endpoints, [...own, ...managers]);
  }
});

test("commands that affect one node never reach a node that the user did not expect", async (t) => {
  const [first, second] = [await serveManager(t, { role: "active/worker" }), await serveManager(t, named("m2"))];
  const both = withData([first.url, second.url]);
  const attempt = async (target: typeof both, command: string) => (await clientFor(t, target, command)).version();
  for (const command of ["swarm leave", "system restore"])
    await assert.rejects(attempt(both, command), /name the node with --host ssh:/);
  await assert.rejects(attempt(both, "system shutdown"), /name the node with --node/);
  for (const command of ["volume prune", "rm", "stop", "container kill", "cp"])
    await assert.rejects(attempt(both, command), /not a manager/);
  await assert.rejects(clientFor(t, both, "doctor"), /only the host that it runs on/);

  const env = { HOME: scratch(t) };
  await writeContext(env, "box", { version: 1, endpoints: [second.url], tls: TLS });
  await useContext(env, "box");
  await assert.rejects(attempt({ env }, "swarm leave"), /repeat it with --context box/);
  assert.equal(await attempt({ env, context: "box" }, "swarm leave"), `${VERSION}-m2`);
  assert.equal(await (await clientFor(t, { env }, "info")).client.isRemote(), true);
  assert.equal(await (await clientFor(t, { env }, "system dial-stdio")).client.isRemote(), false);
});

test("a connection whose peer answers no pings is closed", async () => {
  const clock = new ManualClock();
  const client = new GrpcClient(new Duplex({ read: () => undefined, write: (_piece, _encoding, done) => done() }));
  client.keepAlive(clock);
  for (let tick = 0; tick < 4; tick++) await clock.advance(5_000);
  await client.closed;
});
