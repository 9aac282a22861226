// Tests node identity: joining over real TLS, the files on disk (also after crashes), and renewal on a manual clock.

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { mkdtemp, readFile, readdir, rename, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import type { ClientUnaryCall } from "@grpc/grpc-js";
import { systemClock } from "../../../../proto/base/clock.ts";
import { SwarmError, isSwarmError } from "../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { newJoinToken } from "../../../../proto/model/join-token.ts";
import { tlsChannel } from "../../../../proto/rpc/channel.ts";
import { RpcServer } from "../../../../proto/rpc/server.ts";
import { tlsCallerOf } from "../../../../proto/rpc/tls-caller.ts";
import { serverCredentials } from "../../../../proto/rpc/tls.ts";
import { readPublicIdentity } from "../../../../agent/identity/files.ts";
import { type Dial, type JoinOptions, joinCluster, renewingIssuer } from "../../../../agent/identity/join.ts";
import { type Issuer, NodeIdentity, renewalAt } from "../../../../agent/identity/identity.ts";
import { Authority } from "../../../../manager/mechanisms/ca/authority.ts";
import { type CaServer, type ClusterCa, makeClusterCa, serveCa } from "../../../support/manager/cluster-ca.ts";
import { ManualClock, settled } from "../../../support/time/manual-clock.ts";

const { signal } = new AbortController();
const HOUR_MS = 3_600_000;
/** How far the test advances the clock per step. */
const NAP_MS = HOUR_MS;

async function withDir(body: (dir: string) => Promise<void>): Promise<void> {
  const base = await mkdtemp(join(tmpdir(), "tsswarm-identity-"));
  try {
    await body(join(base, "node"));
  } finally {
    await rm(base, { recursive: true });
  }
}

function options(dir: string, clock = systemClock): Parameters<typeof NodeIdentity.load>[0] {
  return { dir, clock, random: seededRandom(5), logger: silentLogger };
}

function joining(dir: string, server: CaServer, token: string, dial: Dial = tlsChannel): JoinOptions {
  return {
    ...options(dir),
    remotes: [server.address],
    token,
    availability: NodeSpec_Availability.DRAIN,
    dial,
  };
}

async function withCluster(
  body: (cluster: { ca: ClusterCa; server: CaServer; dir: string }) => Promise<void>,
): Promise<void> {
  const ca = await makeClusterCa({ seed: 1 });
  const server = await serveCa(ca);
  try {
    await withDir((dir) => body({ ca, server, dir }));
  } finally {
    await server.close();
  }
}

function refusedWith(code: string, message: RegExp): (error: unknown) => boolean {
  return (error) => isSwarmError(error) && error.code === code && message.test(error.message);
}

/** Signs with its own root, using the clock's time. */
async function localIssuer(clock: ManualClock, expiryMs: number): Promise<Issuer> {
  const ca = await makeClusterCa({ seed: 3, clock });
  const authority = await Authority.open({ clock, random: seededRandom(8) }, ca.root);
  return async (csrPem) => {
    const subject = { nodeId: "n".repeat(25), role: "manager", clusterId: ca.clusterId, expiryMs } as const;
    return { certPem: (await authority.issue(csrPem, subject)).certPem, caPem: ca.root.certPem };
  };
}

test("a node joins with the worker token, appears in the store, and keeps its identity after a restart", async () => {
  await withCluster(async ({ ca, server, dir }) => {
    const identity = await joinCluster(joining(dir, server, ca.workerToken), signal);
    assert.equal(identity.info.role, "worker");
    assert.equal(identity.info.clusterId, ca.clusterId);
    const node = ca.store.view().nodes.get(identity.info.nodeId);
    assert.equal(node?.spec.availability, NodeSpec_Availability.DRAIN);
    assert.equal(node.certExpiresAtMs, identity.info.expiresAtMs);
    assert.deepEqual((await readdir(dir)).sort(), ["ca.pem", "cert.pem", "key.pem", "node.json"]);
    for (const name of await readdir(dir)) assert.equal((await stat(join(dir, name))).mode & 0o777, 0o600, name);
    const again = await NodeIdentity.load(options(dir));
    assert.deepEqual(again?.info, identity.info);
    assert.deepEqual(again.tls, identity.tls);
    assert.deepEqual(again.managers, [server.address]);
    await assert.rejects(
      joinCluster(joining(dir, server, ca.workerToken), signal),
      refusedWith("FailedPrecondition", /already part of a swarm/),
    );
  });
});

test("a join allows time for the manager to find its leader first", async () => {
  await withCluster(async ({ ca, server, dir }) => {
    const timeoutsMs: number[] = [];
    const dial: Dial = (address, security) => {
      const channel = tlsChannel(address, security);
      const send = channel.client.makeUnaryRequest.bind(channel.client) as (
        ...args: readonly unknown[]
      ) => ClientUnaryCall;
      channel.client.makeUnaryRequest = (...args: readonly unknown[]): ClientUnaryCall => {
        const { deadline } = args[5] as { readonly deadline: number };
        timeoutsMs.push(deadline - systemClock.now());
        return send(...args);
      };
      return channel;
    };
    await joinCluster(joining(dir, server, ca.workerToken, dial), signal);
    assert.equal(timeoutsMs.length, 2, "the root certificate, then the node's own");
    assert.ok((timeoutsMs[1] ?? 0) > 15_000, `the certificate is waited for ${timeoutsMs[1] ?? 0} ms`);
  });
});

test("rejects a wrong, outdated or foreign token with a message, and leaves no files", async () => {
  await withCluster(async ({ ca, server, dir }) => {
    const wrong = `${ca.workerToken.slice(0, -3)}000`;
    const foreign = (await makeClusterCa({ seed: 2 })).workerToken;
    const cases: readonly (readonly [string, string, RegExp])[] = [
      ["hello", "InvalidArgument", /does not start with SWMTKN-1-/],
      [wrong, "PermissionDenied", /invalid join token/],
      [foreign, "PermissionDenied", /belongs to a different cluster/],
    ];
    for (const [token, code, message] of cases) {
      await assert.rejects(async () => joinCluster(joining(dir, server, token), signal), refusedWith(code, message));
    }
    const left = await readdir(dirname(dir));
    assert.deepEqual(left, []);
    assert.equal([...ca.store.view().nodes.all()].length, 0);
  });
});

test("the token is never sent to a server of another cluster", async () => {
  await withCluster(async ({ server, dir }) => {
    const foreign = (await makeClusterCa({ seed: 2 })).workerToken;
    const dialled: string[] = [];
    const dial: Dial = (address, security) => {
      dialled.push(address);
      return tlsChannel(address, security);
    };
    await assert.rejects(
      joinCluster(joining(dir, server, foreign, dial), signal),
      refusedWith("PermissionDenied", /./),
    );
    assert.equal(dialled.length, 1, "only the root certificate was asked for");
  });
});

test("skips a manager that does not respond, and names them all if none does", async () => {
  await withCluster(async ({ ca, server, dir }) => {
    const dead = "127.0.0.1:1";
    const join = { ...joining(dir, server, ca.workerToken), remotes: [dead] };
    await assert.rejects(joinCluster(join, signal), refusedWith("Unavailable", /Cannot connect to 127\.0\.0\.1:1/));
    const identity = await joinCluster({ ...join, remotes: [dead, server.address] }, signal);
    assert.equal(identity.info.role, "worker");
  });
});

test("a node renews its certificate with the same id and a new key, unless it was removed", async () => {
  await withCluster(async ({ ca, server, dir }) => {
    const identity = await joinCluster(joining(dir, server, ca.workerToken), signal);
    const issuer = renewingIssuer(() => identity, { addresses: () => [server.address], dial: tlsChannel });
    const before = identity.tls;
    let changes = 0;
    identity.onChange(() => (changes += 1));
    await identity.renew(issuer, signal);
    assert.equal(changes, 1);
    assert.notEqual(identity.tls.keyPem, before.keyPem);
    assert.notEqual(identity.tls.certPem, before.certPem);
    assert.equal(new X509Certificate(identity.tls.certPem).subject, new X509Certificate(before.certPem).subject);
    assert.deepEqual((await NodeIdentity.load(options(dir)))?.tls, identity.tls);
    await ca.store.update((tx) => tx.nodes.remove(identity.info.nodeId));
    const kept = identity.tls;
    await assert.rejects(identity.renew(issuer, signal), refusedWith("PermissionDenied", /no longer, a member/));
    assert.deepEqual((await NodeIdentity.load(options(dir)))?.tls, kept);
  });
});

test("a crash at any step of a renewal leaves a key that matches the certificate", async () => {
  await withDir(async (dir) => {
    const issuer = await localIssuer(new ManualClock(systemClock.now()), HOUR_MS);
    const identity = await NodeIdentity.create(options(dir), { issuer, managers: [] }, signal);
    const old = identity.tls;
    await writeFile(join(dir, "key.next.pem"), "not a key yet");
    assert.deepEqual((await NodeIdentity.load(options(dir)))?.tls, old);
    await identity.renew(issuer, signal);
    // Simulates a power loss after the certificate was written and before the key was renamed.
    await rename(join(dir, "key.pem"), join(dir, "key.next.pem"));
    await writeFile(join(dir, "key.pem"), old.keyPem);
    assert.deepEqual((await NodeIdentity.load(options(dir)))?.tls, identity.tls);
    assert.equal(await readFile(join(dir, "key.pem"), "utf8"), identity.tls.keyPem);
    await writeFile(join(dir, "key.pem"), old.keyPem);
    await assert.rejects(
      NodeIdentity.load(options(dir)),
      refusedWith("FailedPrecondition", /no stored key matches cert.pem.*swarm leave --force/),
    );
  });
});

test("renewal falls between half and four fifths of a certificate's life", () => {
  const random = seededRandom(1);
  const times = Array.from({ length: 500 }, () => renewalAt({ issuedAtMs: 1_000, expiresAtMs: 2_000 }, random));
  assert.ok(times.every((atMs) => atMs >= 1_500 && atMs <= 1_800));
  assert.ok(Math.min(...times) < 1_510 && Math.max(...times) > 1_790);
});

test("the loop renews a 90-day certificate in time, and retries after failures", async () => {
  await withDir(async (dir) => {
    const clock = new ManualClock(systemClock.now());
    const lifeMs = 90 * 24 * HOUR_MS;
    const sign = await localIssuer(clock, lifeMs);
    const identity = await NodeIdentity.create({ ...options(dir), clock }, { issuer: sign, managers: [] }, signal);
    let asked = 0;
    const renewedAt: number[] = [];
    const renewed = new Promise<void>((resolve) => {
      identity.onChange(() => {
        renewedAt.push(clock.now());
        resolve();
      });
    });
    const stop = new AbortController();
    const startMs = clock.now();
    const running = identity.run((csrPem, until) => {
      asked += 1;
      if (asked <= 3) throw new SwarmError("Unavailable", "no manager answers");
      return sign(csrPem, until);
    }, stop.signal);
    const ended = assert.rejects(running, /enough/);
    await clock.advance(lifeMs * 0.49);
    assert.equal(asked, 0, "nothing was asked for in the first half of the life");
    // Advance the clock only while the loop sleeps, because generating and writing a key takes real time.
    for (let steps = 0; renewedAt.length === 0;) {
      if (clock.pending === 0) await settled(1);
      else await clock.advance(NAP_MS);
      steps += clock.pending === 0 ? 0 : 1;
      assert.ok(steps < 2_000, "the loop renews at last");
    }
    await renewed;
    assert.equal(asked, 4);
    assert.ok((renewedAt[0] ?? 0) - startMs <= lifeMs * 0.81);
    assert.ok(identity.info.expiresAtMs > startMs + lifeMs);
    stop.abort(new Error("enough"));
    await ended;
    assert.equal(clock.pending, 0);
  });
});

test("a node renews immediately when its role changes, and stops once it has the new role", async () => {
  await withDir(async (dir) => {
    const clock = new ManualClock(systemClock.now());
    const ca = await makeClusterCa({ seed: 3, clock });
    const authority = await Authority.open({ clock, random: seededRandom(8) }, ca.root);
    let role: "worker" | "manager" = "worker";
    let asked = 0;
    const sign: Issuer = async (csrPem) => {
      asked += 1;
      const subject = { nodeId: "n".repeat(25), role, clusterId: ca.clusterId, expiryMs: HOUR_MS };
      return { certPem: (await authority.issue(csrPem, subject)).certPem, caPem: ca.root.certPem };
    };
    const identity = await NodeIdentity.create({ ...options(dir), clock }, { issuer: sign, managers: [] }, signal);
    const stop = new AbortController();
    const ended = assert.rejects(identity.run(sign, stop.signal), /enough/);
    identity.expectRole("worker");
    await settled(1);
    assert.equal(asked, 1);
    role = "manager";
    const changed = new Promise<void>((resolve) => void identity.onChange(resolve));
    identity.expectRole("manager");
    await changed;
    assert.equal(identity.info.role, "manager");
    identity.expectRole("manager");
    // A notice sent before the renewal but received after it: the renewal's response wins.
    const once = new Promise<void>((resolve) => void identity.onChange(resolve));
    identity.expectRole("worker");
    await once;
    assert.equal(identity.info.role, "manager");
    await settled(1);
    assert.equal(asked, 3);
    stop.abort(new Error("enough"));
    await ended;
    assert.equal(clock.pending, 0);
  });
});

test("joining a gRPC server of another kind says that it may be a Docker Swarm manager", (t) =>
  withCluster(async ({ ca, server, dir }) => {
    const tls = await ca.certify({ role: "manager" });
    const other = new RpcServer({ logger: silentLogger, callerOf: tlsCallerOf });
    const port = await other.listenTls(
      "127.0.0.1:0",
      serverCredentials(() => tls),
    );
    t.after(() => other.close(0));
    const token = newJoinToken(`sha256:${"0".repeat(64)}`, seededRandom(1));
    await assert.rejects(
      joinCluster({ ...joining(dir, server, token), remotes: [`127.0.0.1:${port}`] }, signal),
      refusedWith("FailedPrecondition", /is not a tsswarm manager, and may be a Docker Swarm manager/),
    );
  }));

test("the managers that a node joined through are known without its key", () =>
  withDir(async (dir) => {
    const managers = ["10.0.0.1:2377"];
    const issuer = await localIssuer(new ManualClock(), HOUR_MS);
    const { info } = await NodeIdentity.create(options(dir), { issuer, managers }, signal);
    await rm(join(dir, "key.pem"));
    assert.deepEqual(await readPublicIdentity(dir), { info, managers });
  }));
