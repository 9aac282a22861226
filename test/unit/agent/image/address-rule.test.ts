// Tests the addresses that a deployer's requests may not dial. Only servers on loopback are contacted: the rule for
// the connection tests forbids all of them or exempts one as a mirror.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { isNodeLocal } from "../../../../agent/image/registry/address-rule.ts";
import { Certificates } from "../../../../agent/image/registry/certificates.ts";
import { parseImageReference } from "../../../../proto/model/image/reference.ts";
import { makeCertificates } from "../../../support/registry/certificates.ts";
import { bytesOf, loginOf, testClient } from "../../../support/registry/client.ts";
import { reply, startMockRegistry } from "../../../support/registry/mock-registry.ts";
import { sampleImage } from "../../../support/registry/sample-image.ts";

const signal = new AbortController().signal;
const image = sampleImage();

test("loopback, unspecified and link-local addresses are local to the node, in every notation", () => {
  const local = "127.0.0.1 127.9.9.9 0.0.0.0 169.254.0.1 ::1 :: 0:0:0:0:0:0:0:1 fe80::1 fe80::1%eth0 febf::1";
  for (const address of `${local} ::ffff:127.0.0.1 ::ffff:7f00:1 ::ffff:a9fe:1 fd00:ec2::1 junk`.split(" "))
    assert.equal(isNodeLocal(address), true, address);
  for (const address of "10.0.0.1 128.0.0.1 169.255.0.1 192.0.2.1 2001:db8::1 fd00::1 ::ffff:10.0.0.1".split(" "))
    assert.equal(isNodeLocal(address), false, address);
});

test("a registry is not dialed by address, by name or by a redirect, but a configured mirror is", async (t) => {
  const [registry, mirror] = [await startMockRegistry(), await startMockRegistry()];
  t.after(() => Promise.all([registry.close(), mirror.close()]));
  for (const { content } of [registry, mirror]) content.add("library/web", "1", image);
  const { client } = testClient({ forbids: isNodeLocal, settings: { mirrors: [`${mirror.url}/`], insecure: [] } });
  const named = registry.host.replace("127.0.0.1", "localhost");
  for (const host of [registry.host, named])
    await assert.rejects(client.resolve(parseImageReference(`${host}/library/web:1`), undefined, signal), /loopback/);
  const web = parseImageReference("web:1");
  assert.equal((await client.resolve(web, undefined, signal)).digest, image.root.digest);
  const [{ bytes, digest, mediaType } = assert.fail()] = image.blobs;
  mirror.change(/blobs/, (_, { path }) => reply(307, { location: `http://${named}${path}` }), 9);
  const blob = client.origin(web, undefined).blob({ digest, mediaType, sizeBytes: bytes.length }, { from: 0 }, signal);
  await assert.rejects(bytesOf(blob), /loopback/);
  assert.ok(mirror.calls(/blobs/).length > 0);
  assert.deepEqual(registry.calls(), []);
});

test("a mirror gets the host's credentials only from the unrestricted client", async (t) => {
  const mirror = await startMockRegistry({ access: { kind: "basic", username: "root", password: "r" } });
  t.after(() => mirror.close());
  mirror.content.add("library/web", "1", image);
  const options = {
    settings: { mirrors: [`${mirror.url}/`], insecure: [] },
    mirrorLogins: () => Promise.resolve([loginOf(mirror.host, "root", "r")]),
  };
  const web = parseImageReference("web:1");
  await assert.rejects(testClient({ ...options, forbids: isNodeLocal }).client.resolve(web, undefined, signal));
  assert.equal((await testClient(options).client.resolve(web, undefined, signal)).digest, image.root.digest);
});

test("anonymous TLS settings leave out the host's client certificate", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-certs-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const { client } = await makeCertificates();
  mkdirSync(join(dir, "r.example"));
  writeFileSync(join(dir, "r.example/client.cert"), client.certPem);
  writeFileSync(join(dir, "r.example/client.key"), client.keyPem);
  const idOf = async (host: string, isAnonymous: boolean): Promise<string> =>
    (await new Certificates(dir, { isAnonymous }).unverified(host)).id;
  assert.notEqual(await idOf("r.example", false), await idOf("other.example", false));
  assert.equal(await idOf("r.example", true), await idOf("other.example", false));
});
