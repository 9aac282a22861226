// Certificates change without a reload, and each affects only its host.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import type { CertificateEntry } from "../../../proto/gen/routes.ts";
import { certificateEntry, endpoint, route } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { underLoad } from "../support/http-client.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

function fingerprint({ chainPem }: CertificateEntry): string {
  return new X509Certificate(chainPem).fingerprint256;
}

/** Node.js accepts its key, but HAProxy does not. */
function weak(host: string): CertificateEntry {
  const request = `req -x509 -newkey rsa:512 -nodes -keyout - -subj /CN=${host}`.split(" ");
  const pem = execFileSync("openssl", request, { encoding: "utf8", stdio: "pipe" });
  return certificateEntry(host, { chainPem: pem, keyPem: pem });
}

test("a host keeps its certificate until a replacement is accepted", async (t) => {
  const f = await RouterFixture.open(t);
  const routes = [route("a")];
  const [first, second] = [await issued("a.test"), await issued("a.test")];
  await f.serve({ routes, certificates: [first] });
  for (const bad of [weak("a.test"), { ...second, keyPem: first.keyPem }])
    for (const accessLog of [false, true]) {
      await f.serve({ routes, certificates: [bad], config: { accessLog } }, /^cannot serve the certificate/);
      assert.equal((await f.https("a.test")).fingerprint, fingerprint(first));
      await f.restartDaemon();
    }
  await f.serve({ routes, certificates: [second] });
  assert.equal((await f.https("a.test")).fingerprint, fingerprint(second));
  assert.equal((await readdir(join(f.process.directory, "certificates"))).length, 1);
});

test("a certificate is served for its one host, and is replaced and removed without a reload", async (t) => {
  const f = await RouterFixture.open(t);
  const table = { routes: [route("a")], endpoints: [endpoint("a", await fakeTask(t, "task"))] };
  const [wild, greedy] = [await issued("*.w.test"), await issued("a.test", ["a.test", "b.test", "x.w.test"])];
  await f.serve({ ...table, certificates: [greedy, wild] });
  for (const accessLog of [false, true]) {
    await f.serve({ ...table, certificates: [greedy, wild], config: { accessLog } });
    assert.equal((await f.https("a.test")).fingerprint, fingerprint(greedy));
    assert.equal((await f.https("x.w.test")).fingerprint, fingerprint(wild));
    for (const host of ["b.test", "x.y.w.test"]) await assert.rejects(f.https(host));
  }

  const { current } = await f.workers();
  const config = { accessLog: true };
  await underLoad(
    async () => assert.equal((await f.https("a.test")).body, "task"),
    async () => {
      for (const renewed of [await issued("a.test"), await issued("a.test"), greedy]) {
        const untidy = { ...renewed, chainPem: `note\n\n${renewed.chainPem.replaceAll("\n", "\r\n\n")}` };
        await f.serve({ ...table, certificates: [untidy], config });
        assert.equal((await f.https("a.test")).fingerprint, fingerprint(renewed));
      }
    },
  );
  const directory = join(f.process.directory, "certificates");
  const modes = await Promise.all(
    (await readdir(directory)).map(async (name) => (await stat(join(directory, name))).mode),
  );
  assert.deepEqual(modes, [0o10_0600]);
  await f.serve({ ...table, config });
  await assert.rejects(f.https("a.test"));
  assert.deepEqual(await readdir(directory), []);
  assert.equal((await f.workers()).current, current);
});

test("a bad certificate affects only its host, also at a start and a reload", async (t) => {
  const f = await RouterFixture.open(t);
  const [good, long] = [await issued("a.test"), await issued("long.test")];
  const repeated = (bytes: number): string =>
    `${long.chainPem}\n`.repeat(Math.floor(bytes / (long.chainPem.length + 1)));
  const certificates = [
    weak("weak.test"),
    certificateEntry("mixed.test", { chainPem: good.chainPem, keyPem: long.keyPem }),
    { ...long, id: "huge", host: "huge.test", chainPem: repeated(17_000) },
    { ...long, chainPem: repeated(14_700) },
    good,
  ];
  for (const accessLog of [false, true]) {
    const routes = ["a", "long", "mixed", "huge", "weak"].map((name) => route(name));
    const { error, routeErrors } = await f.serve({ routes, certificates, config: { accessLog } }, /^cannot serve/);
    assert.equal(error, "");
    assert.deepEqual(
      routeErrors.map(({ message, routeId }) => `${routeId}: ${message.split(":")[0] ?? ""}`),
      ["mixed", "huge", "weak"].map((name) => `${name}: cannot serve the certificate for ${name}.test`),
    );
    assert.equal((await f.https("a.test")).fingerprint, fingerprint(good));
    assert.equal((await f.https("long.test")).fingerprint, fingerprint(long));
  }
  await f.serve({ routes: [route("a")], certificates: [good] });
});
