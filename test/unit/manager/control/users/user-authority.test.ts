// Tests the user CA's certificates in real TLS handshakes.

import assert from "node:assert/strict";
import { X509Certificate, createHash, generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { type TLSSocket, connect, createServer } from "node:tls";
import { UserAuthority } from "../../../../../manager/mechanisms/ca/user-authority.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { USER_SERVER_NAME } from "../../../../../proto/model/users/user.ts";
import type { TlsIdentity } from "../../../../../proto/rpc/tls.ts";
import { newUserKey } from "../../../../support/manager/users.ts";

const authority = new UserAuthority({ clock: systemClock, random: seededRandom(1) });

/** Resolves with each side's objection to the other's certificate. */
async function handshake(sides: { readonly server: TlsIdentity; readonly client: TlsIdentity }): Promise<unknown> {
  const optionsOf = ({ caPem: ca, certPem: cert, keyPem: key }: TlsIdentity): object => ({ ca, cert, key });
  const server = createServer({ ...optionsOf(sides.server), requestCert: true, rejectUnauthorized: false });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const target = { host: "127.0.0.1", port, servername: USER_SERVER_NAME, rejectUnauthorized: false };
  const client = connect({ ...optionsOf(sides.client), ...target });
  const [[accepted]] = (await Promise.all([once(server, "secureConnection"), once(client, "secureConnect")])) as [
    [TLSSocket],
    unknown,
  ];
  const objections = { toServer: client.authorizationError, toClient: accepted.authorizationError };
  for (const socket of [client, accepted]) socket.resume().end();
  server.close();
  return objections;
}

test("a certificate is valid only for its own side of a connection", async () => {
  const root = await authority.createRoot();
  const { privateKey: keyPem, publicKey } = newUserKey();
  const certPem = await authority.issueClient(root, { name: "ci", publicKey, expiresAtMs: Date.now() + 60_000 });
  const user = { certPem, keyPem, caPem: root.certPem };
  const manager = await authority.issueServer(root, [USER_SERVER_NAME]);
  assert.deepEqual(await handshake({ server: manager, client: user }), { toServer: null, toClient: null });
  assert.deepEqual(await handshake({ server: user, client: manager }), {
    toServer: "INVALID_PURPOSE",
    toClient: "INVALID_PURPOSE",
  });
  const presented = new X509Certificate(certPem).publicKey.export({ format: "der", type: "spki" });
  assert.equal(authority.keyHash(publicKey), createHash("sha256").update(presented).digest("hex"));
});

test("a manager's certificate names addresses and DNS names, and omits other text", async () => {
  const hosts = ["10.0.0.2", "::ffff:10.0.0.3", "2001:db8::1", "::1", "M1.example.com", "büro", "fe80::1%eth0", ""];
  const { certPem } = await authority.issueServer(await authority.createRoot(), hosts);
  assert.deepEqual(new X509Certificate(certPem).subjectAltName?.split(", "), [
    "IP Address:10.0.0.2",
    "IP Address:10.0.0.3",
    "IP Address:2001:DB8:0:0:0:0:0:1",
    "IP Address:0:0:0:0:0:0:0:1",
    "DNS:m1.example.com",
  ]);
});

test("accepts only P-256 public keys", () => {
  const other = generateKeyPairSync("ec", { namedCurve: "P-384" }).publicKey.export({ format: "der", type: "spki" });
  const offCurve = newUserKey().publicKey.fill(1, 60);
  for (const key of [new Uint8Array(0), new Uint8Array(91), other, offCurve])
    assert.throws(() => authority.keyHash(key), { code: "InvalidArgument" });
});
