// Tests the image sharing port: it is reported to the leader, and the node runs without it if it is in use.

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { type AddressInfo, type Server, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { ImagePeers, type NatTraversal, type NodeIdentity } from "../../../../agent/index.ts";
import { openImageListener } from "../../../../deploy/daemon/images/image-listener.ts";
import { jobNode } from "../../../support/agent/volume-jobs.ts";
import { parseDaemonOptions } from "../../../../deploy/daemon/settings/options.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import type { TellImagesRequest } from "../../../../proto/gen/blobs.ts";
import { makeClusterCa } from "../../../support/manager/cluster-ca.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { spinUntil } from "../../../support/time/spin-until.ts";
import { MemoryContent } from "../../../support/agent/image-nodes.ts";

/** Returns a server on a port whose successor is free. */
async function serverBeforeFreePort(): Promise<Server> {
  for (let attempt = 0; attempt < 20; attempt += 1) {
    const server = createServer().listen(0, "127.0.0.1");
    await once(server, "listening");
    const next = createServer().listen((server.address() as AddressInfo).port + 1, "127.0.0.1");
    const isFree = await once(next, "listening").then(Boolean, () => false);
    await new Promise((resolve) => (isFree ? next : server).close(resolve));
    if (isFree) return server;
  }
  return assert.fail("no two free ports in a row");
}

/** Opens a listener whose port another server holds. */
async function onTakenPort(t: TestContext, { isImagePortSet }: { readonly isImagePortSet: boolean }) {
  const surroundings = { clock: systemClock, random: seededRandom(1), logger: silentLogger };
  const peers = new ImagePeers({ ...surroundings, held: new MemoryContent(), images: () => [] });
  const told: Partial<TellImagesRequest>[] = [];
  const over = new AbortController();
  const leader = {
    tell: (request: Partial<TellImagesRequest>) => {
      told.push(request);
      return Promise.resolve({});
    },
    find: () => Promise.resolve({ sources: [], unavailable: "" }),
    findTag: () => Promise.resolve({ found: [] }),
    needed: () => Promise.resolve({ needs: [] }),
    mayRead: () => Promise.resolve({ allowed: false }),
  };
  const telling = peers.tracker.run(leader, over.signal).catch(() => undefined);
  const tls = await (await makeClusterCa({ seed: 3 })).certify({ role: "worker" });
  const identity = { tls, info: { nodeId: "n1" }, onChange: () => () => undefined } as unknown as NodeIdentity;
  const other = await serverBeforeFreePort();
  const { port } = other.address() as AddressInfo;
  const clock = new ManualClock();
  const stateDir = mkdtempSync(join(tmpdir(), "image-listener-"));
  const nat = { dial: () => undefined, serve: () => () => undefined } as unknown as NatTraversal;
  const close = await openImageListener({
    nat,
    ...surroundings,
    clock,
    identity,
    peers,
    leases: { noteAddress: () => undefined, route: (_socket, serve) => serve() },
    volumeJobs: jobNode().jobs,
    listenAddr: "127.0.0.1:2377",
    options: { ...parseDaemonOptions(["--image-port", String(port), "--state-dir", stateDir]), isImagePortSet },
  });
  t.after(async () => {
    await close();
    other.close();
    over.abort(new Error("the test is over"));
    await telling;
    rmSync(stateDir, { recursive: true });
    assert.equal(clock.pending, 0);
  });
  return { clock, other, port, stateDir, told };
}

test("a port in use disables only image sharing until it is free, and the leader is told why", async (t) => {
  const { clock, other, port, told } = await onTakenPort(t, { isImagePortSet: true });
  await spinUntil(() => (told.at(-1)?.problem ?? "") !== "");
  assert.equal(told.at(-1)?.port, 0);
  assert.match(told.at(-1)?.problem ?? "", new RegExp(`cannot listen on port ${port}/tcp .*EADDRINUSE.*--image-port`));
  await clock.advance(10_000);
  await spinUntil(() => clock.pending === 1);
  other.close();
  await once(other, "close");
  await clock.advance(10_000);
  await spinUntil(() => told.at(-1)?.port === port);
  assert.equal(told.at(-1)?.problem, "");
});

test("closing ends the retries", async (t) => {
  assert.equal((await onTakenPort(t, { isImagePortSet: true })).clock.pending, 1);
});

test("a default port in use falls back to the next one", async (t) => {
  const { port, stateDir, told } = await onTakenPort(t, { isImagePortSet: false });
  await spinUntil(() => told.at(-1)?.port === port + 1);
  assert.deepEqual(readdirSync(stateDir), ["image-port-automatic"]);
});
