// Tests which roots an operator can supply, with files as openssl saves them.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { type Root, createRoot } from "../../../../../manager/mechanisms/ca/authority.ts";
import { suppliedRoot } from "../../../../../manager/mechanisms/ca/supplied-root.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";

const sources = { clock: systemClock, random: seededRandom(1) };
const current = await createRoot(sources);
const cwd = mkdtempSync(join(tmpdir(), "tsswarm-root-"));
after(() => rmSync(cwd, { recursive: true }));

function openssl(out: string, line: string): string {
  const [command = "", ...rest] = line.split(" ");
  execFileSync("openssl", [command, "-out", out, ...rest], { cwd, stdio: "pipe" });
  return readFileSync(join(cwd, out), "utf8");
}

const EC = "ecparam -genkey -name prime256v1";

function made(keyCommand: string, flags = ""): readonly [string, string] {
  const key = openssl("key", keyCommand);
  return [openssl("cert", `req -x509 -key key -days 400 -subj /O=Ünï/CN=root ${flags}`.trim()), key];
}

function supply([caCertPem, caKeyPem]: readonly [string, string]): Promise<Root> {
  return suppliedRoot(sources, { caCertPem, caKeyPem, forceRotate: 0 }, current.certPem);
}

test("accepts EC and RSA roots in their usual forms, and stores only the certificate and the key", async () => {
  const [cert, key] = made(EC, "-addext subjectKeyIdentifier=0102 -addext authorityKeyIdentifier=none");
  const pairs = [
    made("genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-521"),
    made("genrsa -traditional 2048", "-utf8"),
    [key + cert, cert + key],
    [openssl("text", "x509 -text -in cert").replaceAll("\n", "\r\n"), readFileSync(join(cwd, "key"), "utf8")],
  ] as const;
  for (const pair of pairs) {
    const { certPem, keyPem } = await supply(pair);
    assert.match(certPem, /^-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----$/);
    assert.match(keyPem, /^-----BEGIN PRIVATE KEY-----[^-]*-----END PRIVATE KEY-----\n$/);
  }
  assert.equal((await supply([current.certPem, current.keyPem])).caDigest, current.caDigest);
});

test("names the cause for a root that cannot be used", async () => {
  const [cert, key] = made(EC);
  const encrypted = openssl("encrypted", "pkey -in key -aes128 -passout pass:secret");
  openssl("parent", "pkey -in key");
  openssl("parent-cert", "x509 -in cert");
  const cases: readonly (readonly [readonly [string, string], RegExp])[] = [
    [[cert, ""], /specify both/],
    [[key, cert], /invalid CA certificate: expected a certificate in PEM format/],
    [[cert, cert], /invalid CA key: expected a private key/],
    [[cert + current.certPem, key], /several certificates/],
    [[cert, current.keyPem], /does not match the certificate/],
    [[cert, encrypted], /it is encrypted/],
    [made(EC, "-days 300"), /expires too soon/],
    [made(EC, "-addext basicConstraints=CA:FALSE"), /not a CA/],
    [made(EC, "-CA parent-cert -CAkey parent"), /not self-signed/],
    [made("genrsa 1024"), /it is rsa 1024/],
    [made("genpkey -algorithm ed25519"), /it is ed25519/],
    [made(EC, "-addext subjectKeyIdentifier=none -addext authorityKeyIdentifier=none"), /subject key identifier/],
    [made(EC, "-addext nameConstraints=permitted;DNS:example.com"), /nodes could not use it: permitted subtree/],
    [made(EC, "-addext extendedKeyUsage=serverAuth"), /excludes clientAuth/],
  ];
  for (const [pair, message] of cases) await assert.rejects(supply(pair), { code: "InvalidArgument", message });
  const sameKey = { caCertPem: openssl("again", "req -x509 -key parent -days 400 -subj /CN=again"), caKeyPem: key };
  await assert.rejects(suppliedRoot(sources, { ...sameKey, forceRotate: 0 }, cert), /a new root needs a new key/);
});
