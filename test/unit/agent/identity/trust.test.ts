// Tests a node's side of a root CA rotation over real TLS: its files, its reports, joins, and connections to its listeners.

import assert from "node:assert/strict";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { type IdentityOptions, type Issuer, NodeIdentity } from "../../../../agent/identity/identity.ts";
import { certificateReporter, joinCluster, rejoinCluster, renewingIssuer } from "../../../../agent/identity/join.ts";
import { readRejoinSecret, rejoinHash } from "../../../../agent/identity/rejoin-secret.ts";
import { TrustFollower } from "../../../../agent/identity/trust.ts";
import { Authority, type CertificateSubject } from "../../../../manager/mechanisms/ca/authority.ts";
import { driveRotations, prepareRotation } from "../../../../manager/mechanisms/ca/rotation.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { Group } from "../../../../proto/base/task-group.ts";
import { RootRotationRequest } from "../../../../proto/gen/ca-rotation.ts";
import { NodeCaService } from "../../../../proto/gen/ca.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { nodeTrust } from "../../../../proto/model/ca-rotation.ts";
import type { NormalizedCluster } from "../../../../proto/model/objects.ts";
import { tlsChannel } from "../../../../proto/rpc/channel.ts";
import { createClient } from "../../../../proto/rpc/client.ts";
import { rootDigests } from "../../../../proto/rpc/roots.ts";
import { RpcServer } from "../../../../proto/rpc/server.ts";
import { TlsCallers } from "../../../../proto/rpc/tls-caller.ts";
import { type TlsIdentity, clientCredentials, serverCredentials } from "../../../../proto/rpc/tls.ts";
import { eventually } from "../../../cluster/support/timeouts.ts";
import { type CaServer, type ClusterCa, makeClusterCa, serveCa } from "../../../support/manager/cluster-ca.ts";

const { signal } = new AbortController();
const sources = { clock: systemClock, random: seededRandom(5), logger: silentLogger };

async function newOptions(t: TestContext): Promise<IdentityOptions> {
  const dir = await mkdtemp(join(tmpdir(), "tsswarm-trust-"));
  t.after(() => rm(dir, { recursive: true }));
  return { ...sources, dir };
}

function clusterOf({ store }: ClusterCa): NormalizedCluster {
  return store.view().clusters.all()[0] ?? assert.fail();
}

function joinAt(ca: ClusterCa, server: CaServer, options: IdentityOptions): Promise<NodeIdentity> {
  const token = clusterOf(ca).rootCa.joinTokenWorker;
  const availability = NodeSpec_Availability.ACTIVE;
  return joinCluster({ ...options, remotes: [server.address], token, availability, dial: tlsChannel }, signal);
}

function issuerOf(ca: ClusterCa, changed: Partial<CertificateSubject> = {}): Issuer {
  return async (csrPem) => {
    const subject = { nodeId: "n", clusterId: "c", role: "manager", expiryMs: 3_600_000, ...changed } as const;
    return { ...(await (await Authority.open(sources, ca.root)).issue(csrPem, subject)), caPem: ca.root.certPem };
  };
}

/** Starts a rotation, and returns the identity of a manager that already has a certificate from the new root. */
async function rotate(ca: ClusterCa): Promise<TlsIdentity> {
  const next = await makeClusterCa({ seed: 2 });
  const request = RootRotationRequest.create({ caCertPem: next.root.certPem, caKeyPem: next.root.keyPem });
  const start = await prepareRotation(sources, clusterOf(ca).rootCa, request);
  await ca.store.update((tx) => start(tx, clusterOf(ca)));
  return { ...(await next.certify({ role: "manager" })), caPem: nodeTrust(clusterOf(ca).rootCa).rootsPem };
}

test("a node joins during a rotation at a manager with the new root, and follows it to the end", async (t) => {
  const ca = await makeClusterCa({ seed: 1 });
  const server = await serveCa(ca);
  t.after(() => server.close());
  server.use(await rotate(ca));
  const options = await newOptions(t);
  const identity = await joinAt(ca, server, options);
  const first = identity.tls;
  assert.equal(identity.info.issuerDigest, ca.root.caDigest);

  const network = { addresses: () => [server.address], dial: tlsChannel };
  let drops = 0;
  const report = certificateReporter(network);
  const follower = new TrustFollower({ ...sources, identity, report, onRootDropped: () => (drops += 1) });
  const record = (): ReturnType<ReturnType<typeof ca.store.view>["nodes"]["get"]> =>
    ca.store.view().nodes.get(identity.info.nodeId);
  ca.store.subscribe(() => follower.take(nodeTrust(clusterOf(ca).rootCa), record()?.certificate));
  const group = new Group(signal);
  group.spawn((stop) => follower.run(stop));
  group.spawn((stop) =>
    identity.run(
      renewingIssuer(() => identity, network),
      stop,
    ),
  );
  group.spawn((stop) => driveRotations({ ...sources, store: ca.store }, stop));
  await eventually(() => clusterOf(ca).rootCa.rotation === undefined || undefined).finally(() => group.stop());
  await group.join();

  assert.deepEqual((await NodeIdentity.load(options))?.tls, identity.tls);
  assert.deepEqual(rootDigests(identity.tls.caPem), [clusterOf(ca).rootCa.caDigest]);
  assert.notEqual(identity.tls.keyPem, first.keyPem);
  assert.deepEqual([drops, record()?.certificate?.keyHashes.length], [1, 1]);
});

test("a node's first report waits for a renewal that began before keys were recorded", async (t) => {
  const ca = await makeClusterCa({ seed: 1 });
  const identity = await NodeIdentity.create(await newOptions(t), { issuer: issuerOf(ca), managers: [] }, signal);
  const before = identity.tls.keyPem;
  const reported = Promise.withResolvers<string>();
  const report = ({ keyPem }: TlsIdentity): Promise<void> => {
    reported.resolve(keyPem);
    return Promise.resolve();
  };
  const follower = new TrustFollower({ ...sources, identity, report, onRootDropped: () => assert.fail() });
  const group = new Group(signal);
  group.spawn((stop) => follower.run(stop));
  await identity.renew(async (csrPem) => {
    const issued = await issuerOf(ca)(csrPem, signal);
    follower.take(nodeTrust(clusterOf(ca).rootCa), undefined);
    return issued;
  }, signal);
  const first = await reported.promise;
  group.stop();
  await group.join();
  assert.notEqual(first, before);
  assert.equal(first, identity.tls.keyPem);
});

test("a joining node does not trust a next root that the token's root has not endorsed", async (t) => {
  const ca = await makeClusterCa({ seed: 1 });
  const server = await serveCa(ca);
  t.after(() => server.close());
  server.use(await rotate(ca));
  const { rootCa, ...cluster } = clusterOf(ca);
  const rotation = rootCa.rotation && { ...rootCa.rotation, endorsement: Buffer.alloc(70) };
  await ca.store.update((tx) => tx.clusters.update({ ...cluster, rootCa: { ...rootCa, rotation } }));
  await assert.rejects(joinAt(ca, server, await newOptions(t)), /unknown root CA/);
});

test("a node keeps the root of its certificate, and opens after a failure at any write of a rejoin", async (t) => {
  const [ca, other] = [await makeClusterCa({ seed: 1 }), await makeClusterCa({ seed: 2 })];
  for (const file of ["key.next.pem", "ca.pem", "node.json", "cert.pem"]) {
    const options = await newOptions(t);
    const identity = await NodeIdentity.create(options, { issuer: issuerOf(ca), managers: [] }, signal);
    await assert.rejects(identity.trust(nodeTrust(clusterOf(other).rootCa)), /does not list the root CA/);
    await mkdir(join(options.dir, `${file}.tmp`, "in the way"), { recursive: true });
    await assert.rejects(identity.changeRoots(issuerOf(other), signal), file);
    assert.equal((await NodeIdentity.load(options))?.tls.keyPem, identity.tls.keyPem);
    await rm(join(options.dir, `${file}.tmp`), { recursive: true });
    await identity.changeRoots(issuerOf(other), signal);
    assert.deepEqual(rootDigests((await NodeIdentity.load(options))?.tls.caPem ?? ""), [other.root.caDigest]);
  }
});

test("a node with another root is told so, and rejoins a restored cluster under its ID", async (t) => {
  const [ca, later] = [await makeClusterCa({ seed: 1 }), await makeClusterCa({ seed: 2 })];
  const server = await serveCa(ca);
  t.after(() => server.close());
  const { nodeId, clusterId } = (await joinAt(ca, server, await newOptions(t))).info;
  const options = await newOptions(t);
  const hash = await rejoinHash(options);
  assert.equal(await rejoinHash(options), hash);
  assert.equal(await rejoinHash({ ...options, dir: "/dev/null/node" }), undefined);
  await ca.store.update((tx) => {
    const node = tx.nodes.get(nodeId) ?? assert.fail();
    tx.nodes.update({ ...node, description: { ...node.description, rejoinHash: hash }, mayRejoin: true });
  });
  const issuer = issuerOf(later, { nodeId, clusterId });
  const identity = await NodeIdentity.create(options, { issuer, managers: [] }, signal);
  const renew = renewingIssuer(() => identity, { addresses: () => [server.address], dial: tlsChannel });
  await assert.rejects(identity.renew(renew, signal), /unknown root CA.*tsswarm swarm join/);
  const request = { remotes: [server.address], token: ca.workerToken, dial: tlsChannel };
  await assert.rejects(rejoinCluster(identity, { ...request, secret: "" }, signal), /rejoin secret/);
  await rejoinCluster(identity, { ...request, secret: await readRejoinSecret(options.dir) }, signal);
  await identity.renew(renew, signal);
  assert.deepEqual([identity.info.nodeId, ...rootDigests(identity.tls.caPem)], [nodeId, ca.root.caDigest]);
});

test("a manager with an expired certificate signs its own for the key that the leader has on record", async (t) => {
  const ca = await makeClusterCa({ seed: 1 });
  const identity = await NodeIdentity.create(
    await newOptions(t),
    { issuer: issuerOf(ca, { expiryMs: -1 }), managers: [] },
    signal,
  );
  const before = identity.tls;
  const group = new Group(signal);
  identity.onChange(() => group.stop());
  const local = { certifySelf: ({ csrPem }: { readonly csrPem: string }) => issuerOf(ca)(csrPem, signal) };
  group.spawn((stop) =>
    identity.run(
      () => assert.fail("no peer accepts it"),
      stop,
      () => local,
    ),
  );
  await group.join();
  assert.notEqual(identity.tls.certPem, before.certPem);
  assert.equal(identity.tls.keyPem, before.keyPem);
});

test("dropping a root ends the calls of its connections, and no others", async (t) => {
  const [ca, old] = [await makeClusterCa({ seed: 1 }), await makeClusterCa({ seed: 2 })];
  let caPem = `${old.root.certPem}\n${ca.root.certPem}`;
  const own = await ca.certify({ role: "manager" });
  const callers = new TlsCallers(() => caPem);
  const server = new RpcServer({ logger: silentLogger, callerOf: callers.callerOf });
  t.after(() => server.close(0));
  const service = { get: NodeCaService.getRootCaCertificate };
  const answers: (() => void)[] = [];
  const get = (): Promise<{ certificatePem: Buffer }> =>
    new Promise((resolve) => answers.push(() => resolve({ certificatePem: Buffer.alloc(0) })));
  server.add(service, { get }, { get: ["worker"] });
  const port = await server.listenTls(
    "127.0.0.1:0",
    serverCredentials(() => ({ ...own, caPem })),
  );
  const call = async (from: ClusterCa): Promise<unknown> => {
    const security = clientCredentials({ ...(await from.certify({ role: "worker" })), caPem: ca.root.certPem });
    const channel = tlsChannel(`127.0.0.1:${port}`, security);
    return createClient(service, channel)
      .get({}, { signal })
      .finally(() => channel.close());
  };
  const [ended, kept] = [assert.rejects(call(old)), call(ca)];
  await eventually(() => answers.length === 2 || undefined);
  caPem = ca.root.certPem;
  callers.closeUntrusted();
  await ended;
  // The handshake still accepts the old root, as that of a connection made just before would have.
  await assert.rejects(call(old), { code: "Unauthenticated" });
  for (const answer of answers) answer();
  await kept;
});
