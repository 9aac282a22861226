// Compares password hashes with those of OpenSSL and htpasswd.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { matchesHash } from "../../../native/passwords/hashes.ts";
import { PASSWORD, USERS } from "../../support/fixtures/htpasswd.ts";

function assertOnly(password: string, hash = ""): void {
  const results = [password, `x${password}`, `${password}\0`].map((text) => matchesHash(Buffer.from(text), hash));
  assert.deepEqual(results, [true, false, false], hash);
}

test("passwords around the digests' sizes match OpenSSL's hashes", () => {
  const passwords = [PASSWORD, ...[1, 15, 16, 17, 32, 64, 255].map((length) => "".padEnd(length, "abcde"))];
  for (const scheme of ["-apr1", "-1", "-5", "-6"]) {
    const hashes = execFileSync("openssl", ["passwd", scheme, ...passwords], { encoding: "utf8" }).split("\n");
    for (const [index, password] of passwords.entries()) assertOnly(password, hashes[index]);
  }
});

test("bcrypt has three prefixes", () => {
  for (const prefix of ["2y", "2a", "2b"]) assertOnly(PASSWORD, USERS.bcrypt.replace("2y", prefix).split(":")[1]);
});
