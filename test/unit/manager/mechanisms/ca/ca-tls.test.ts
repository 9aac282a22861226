// Tests TLS between nodes over loopback: which versions, roots and certificates are accepted, and with which identity.

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { type TLSSocket, connect, createSecureContext } from "node:tls";
import { ChannelCredentials } from "@grpc/grpc-js";
import { type Clock, systemClock } from "../../../../../proto/base/clock.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { isSwarmError } from "../../../../../proto/base/errors.ts";
import { NodeCaService } from "../../../../../proto/gen/ca.ts";
import { Node } from "../../../../../proto/gen/objects.ts";
import { NodeRole } from "../../../../../proto/gen/specs.ts";
import { normalizeNode } from "../../../../../proto/model/objects.ts";
import { createClient } from "../../../../../proto/rpc/client.ts";
import { tlsChannel } from "../../../../../proto/rpc/channel.ts";
import {
  type ClientSecurity,
  type TlsIdentity,
  anonymousCredentials,
  clientCredentials,
  uncheckedCredentials,
} from "../../../../../proto/rpc/tls.ts";
import { newKeyAndRequest } from "../../../../../agent/identity/csr.ts";
import { certifySelf } from "../../../../../manager/mechanisms/ca/certify-self.ts";
import { type CaServer, type ClusterCa, makeClusterCa, serveCa } from "../../../../support/manager/cluster-ca.ts";
import { ManualClock, settled } from "../../../../support/time/manual-clock.ts";

const { signal } = new AbortController();

async function withServer(
  body: (server: CaServer, ca: ClusterCa) => Promise<void>,
  clock: Clock = systemClock,
): Promise<void> {
  const ca = await makeClusterCa({ seed: 1 });
  const server = await serveCa(ca, clock);
  try {
    await body(server, ca);
  } finally {
    await server.close();
  }
}

/** Requests a renewal, which needs a certificate. Returns the node's id or throws. */
async function renew(server: CaServer, security: ClientSecurity): Promise<string> {
  const channel = tlsChannel(server.address, security);
  try {
    const { csrPem } = await newKeyAndRequest();
    const request = { csrPem: Buffer.from(csrPem), token: "", availability: 0 as const };
    return (await createClient(NodeCaService, channel).issueNodeCertificate(request, { signal, timeoutMs: 3_000 }))
      .nodeId;
  } finally {
    channel.close();
  }
}

async function fetchRoot(server: CaServer, security: ClientSecurity): Promise<string> {
  const channel = tlsChannel(server.address, security);
  try {
    const client = createClient(NodeCaService, channel);
    return Buffer.from((await client.getRootCaCertificate({}, { signal, timeoutMs: 3_000 })).certificatePem).toString();
  } finally {
    channel.close();
  }
}

/** The protocol of a bare TLS connection, or the error's code. */
function handshake(
  server: CaServer,
  options: object,
): Promise<{ readonly result: string; readonly peer?: X509Certificate }> {
  const [host, port] = server.address.split(":");
  return new Promise((resolve) => {
    const socket: TLSSocket = connect(
      { host, port: Number(port), rejectUnauthorized: false, ALPNProtocols: ["h2"], ...options },
      () => {
        const peer = socket.getPeerX509Certificate();
        resolve({ result: socket.getProtocol() ?? "", ...(peer !== undefined && { peer }) });
        socket.destroy();
      },
    );
    socket.on("error", (error: NodeJS.ErrnoException) => resolve({ result: error.code ?? error.message }));
  });
}

function refusedWith(code: string, message: RegExp): (error: unknown) => boolean {
  return (error) => isSwarmError(error) && error.code === code && message.test(error.message);
}

test("accepts TLS 1.3 and rejects TLS 1.2", async () => {
  await withServer(async (server) => {
    assert.equal((await handshake(server, { minVersion: "TLSv1.3" })).result, "TLSv1.3");
    assert.match((await handshake(server, { maxVersion: "TLSv1.2" })).result, /ALERT_PROTOCOL_VERSION/);
  });
});

test("identifies a node by its certificate", async () => {
  await withServer(async (server, ca) => {
    const identity = await ca.certify({ role: "worker", nodeId: "n".repeat(25) });
    // The certificate is valid but the node is unknown, so the error shows whom the server identified.
    await assert.rejects(
      renew(server, clientCredentials(identity)),
      refusedWith("PermissionDenied", /node n{25} is not, or is no longer, a member/),
    );
  });
});

test("a caller without a certificate is anonymous and may fetch the root but not renew", async () => {
  await withServer(async (server, ca) => {
    const security = anonymousCredentials({ caPem: ca.root.certPem });
    assert.equal(await fetchRoot(server, security), ca.root.certPem);
    await assert.rejects(renew(server, security), refusedWith("Unauthenticated", /a join token is required/));
  });
});

test("rejects a certificate of another cluster instead of treating it as anonymous", async () => {
  await withServer(async (server, ca) => {
    const foreign = await (await makeClusterCa({ seed: 2 })).certify({ role: "manager" });
    const security = clientCredentials({ ...foreign, caPem: ca.root.certPem });
    await assert.rejects(fetchRoot(server, security), refusedWith("Unauthenticated", /not issued by this cluster/));
  });
});

test("rejects an expired certificate instead of treating it as anonymous", async () => {
  await withServer(async (server, ca) => {
    const expired = await ca.certify({ role: "worker", expiryMs: -60_000 });
    await assert.rejects(fetchRoot(server, clientCredentials(expired)), refusedWith("Unauthenticated", /has expired/));
  });
});

test("a node may renew its own expired certificate while it is still in the cluster", async () => {
  await withServer(async (server, ca) => {
    const nodeId = "w".repeat(25);
    const expired = await ca.certify({ role: "worker", nodeId, expiryMs: -60_000 });
    const removed = refusedWith("PermissionDenied", /is not, or is no longer, a member/);
    await assert.rejects(renew(server, clientCredentials(expired)), removed);
    await ca.store.update((tx) => tx.nodes.create(normalizeNode(Node.create({ id: nodeId }))));
    assert.equal(await renew(server, clientCredentials(expired)), nodeId);
    // A foreign CA issues a certificate for the same node.
    const foreign = await (await makeClusterCa({ seed: 2 })).certify({ role: "worker", nodeId, expiryMs: -60_000 });
    const forged = clientCredentials({ ...foreign, caPem: ca.root.certPem });
    await assert.rejects(renew(server, forged), (error) => isSwarmError(error, "Unauthenticated"));
  });
});

test("a manager signs its own certificate when no other is reachable, and a former manager does not", async () => {
  const ca = await makeClusterCa({ seed: 5 });
  const { csrPem } = await newKeyAndRequest();
  const of = { view: ca.store.view(), clock: systemClock, random: seededRandom(8) };
  const [manager, worker] = ["m".repeat(25), "w".repeat(25)];
  await ca.store.update((tx) => {
    tx.nodes.create(normalizeNode(Node.create({ id: manager, role: NodeRole.MANAGER })));
    tx.nodes.create(normalizeNode(Node.create({ id: worker, role: NodeRole.WORKER })));
  });
  const { caPem, certPem } = await certifySelf(of, { csrPem, issuerDigest: ca.root.caDigest, nodeId: manager });
  const certificate = new X509Certificate(certPem);
  assert.ok(certificate.verify(new X509Certificate(caPem).publicKey));
  assert.match(certificate.subject, /OU=swarm-manager\nCN=m{25}$/);
  assert.ok(Date.parse(certificate.validTo) > systemClock.now());
  await assert.rejects(certifySelf(of, { csrPem, issuerDigest: ca.root.caDigest, nodeId: worker }), {
    code: "PermissionDenied",
  });
});

test("rejects a certificate that expires on an open connection", async () => {
  const clock = new ManualClock(systemClock.now());
  await withServer(async (server, ca) => {
    const identity = await ca.certify({ role: "worker", expiryMs: 3_600_000 });
    const channel = tlsChannel(server.address, clientCredentials(identity));
    try {
      const client = createClient(NodeCaService, channel);
      await client.getRootCaCertificate({}, { signal });
      await clock.advance(3_700_000);
      await assert.rejects(client.getRootCaCertificate({}, { signal }), refusedWith("Unauthenticated", /has expired/));
    } finally {
      channel.close();
    }
  }, clock);
});

test("a client rejects a server of another cluster, and one that is not a manager", async () => {
  await withServer(async (server, ca) => {
    const other = await makeClusterCa({ seed: 2 });
    await assert.rejects(
      fetchRoot(server, anonymousCredentials({ caPem: other.root.certPem })),
      refusedWith("Unavailable", /self-signed|unable to (verify|get)/i),
    );
    server.use(await ca.certify({ role: "worker" }));
    await assert.rejects(
      fetchRoot(server, anonymousCredentials({ caPem: ca.root.certPem })),
      refusedWith("Unavailable", /is not a manager certificate/),
    );
  });
});

test("an unverified connection reaches any server, to ask for its cluster", async () => {
  await withServer(async (server, ca) => {
    assert.equal(await fetchRoot(server, uncheckedCredentials()), ca.root.certPem);
  });
});

test("rejects a self-signed certificate with a manager's name", async () => {
  await withServer(async (server, ca) => {
    const impostor = await makeClusterCa({ seed: 5 });
    const identity: TlsIdentity = await impostor.certify({ role: "manager" });
    const context = createSecureContext({
      cert: identity.certPem,
      key: identity.keyPem,
      ca: ca.root.certPem,
      minVersion: "TLSv1.3",
    });
    const credentials = ChannelCredentials.createFromSecureContext(context, { rejectUnauthorized: false });
    await assert.rejects(
      renew(server, { credentials, options: { "grpc.ssl_target_name_override": "anything" } }),
      refusedWith("Unauthenticated", /not issued by this cluster/),
    );
  });
});

test("after a renewal, new connections see the new certificate and existing ones stay open", async () => {
  await withServer(async (server, ca) => {
    const channel = tlsChannel(server.address, anonymousCredentials({ caPem: ca.root.certPem }));
    try {
      const client = createClient(NodeCaService, channel);
      await client.getRootCaCertificate({}, { signal });
      const before = await handshake(server, {});
      const next = await ca.certify({ role: "manager" });
      server.use(next);
      const after = await handshake(server, {});
      assert.notEqual(after.peer?.serialNumber, before.peer?.serialNumber);
      assert.equal(after.peer?.serialNumber, new X509Certificate(next.certPem).serialNumber);
      await client.getRootCaCertificate({}, { signal });
      await settled();
    } finally {
      channel.close();
    }
  });
});
