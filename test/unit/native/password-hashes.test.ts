// Compares password hashes with those of OpenSSL and htpasswd.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { matchesHash } from "../../../native/passwords/hashes.ts";
import { PASSWORD, USERS } from "../../support/fixtures/htpasswd.ts";

async function assertOnly(password: string, hash = "", encoding: BufferEncoding = "utf8"): Promise<void> {
  const attempts = [password, `x${password}`, `${password}\0`].map((text) => Buffer.from(text, encoding));
  const results = await Promise.all(attempts.map((bytes) => matchesHash(bytes, hash)));
  assert.deepEqual(results, [true, false, false], hash);
}

test("passwords around the digests' sizes match OpenSSL's hashes", async () => {
  const passwords = [PASSWORD, ...[1, 15, 16, 17, 32, 64, 255].map((length) => "".padEnd(length, "abcde"))];
  for (const scheme of ["-apr1", "-1", "-5", "-6"]) {
    const hashes = execFileSync("openssl", ["passwd", scheme, ...passwords], { encoding: "utf8" }).split("\n");
    for (const [index, password] of passwords.entries()) await assertOnly(password, hashes[index]);
  }
});

test("bcrypt has three prefixes", async () => {
  for (const prefix of ["2y", "2a", "2b"]) await assertOnly(PASSWORD, USERS.bcrypt.replace("2y", prefix).split(":")[1]);
});

test("empty, long and Latin-1 passwords match libxcrypt's hashes", async () => {
  for (const [password, hash] of [
    ["", "$2y$04$IOgiprhpT24tiQWuwjiBHetdiphk6LdXoDkUlRnIAv2zIeMq3Xp0W"],
    ["", "$1$salt$UsdFqFVB.FsuinRDK5eE.."],
    ["", "$6$salt$r6qPcj2UeIkfklWHvleGJk8OKTInFYR/fxyuwcC656IWiZBpIFZ9.hMRG2ZQnnyMFrKOe461f9iT9Ljn0wJ5l."],
    ["".padEnd(71, "abcde"), "$2y$04$IOgiprhpT24tiQWuwjiBHeE3ERRKqxclP6rblOoVPRhBVdJZNGedm"],
    ["".padEnd(72, "abcde"), "$2y$04$IOgiprhpT24tiQWuwjiBHelpyn8warhfK3U24jkv8riuGQPYG/kJG"],
    ["".padEnd(255, "abcde"), "$2y$04$IOgiprhpT24tiQWuwjiBHelpyn8warhfK3U24jkv8riuGQPYG/kJG"],
    ["pä", "$2y$04$IOgiprhpT24tiQWuwjiBHej2lgRVyeNCNabUMKsfH1iRrvSmdcJWW"],
    ["pä", "$1$salt$EKwEvO7nNbah6IFtYi83B0"],
    ["pä", "$5$salt$ykkF1tiPwJw0/GToJYo77bwd8DblJF9nR4RVJaLWZi1"],
    ["pä", "$6$salt$t5sKArVyHFCv7oCIzlRKs7ORsnJI36q4rY55F0.PkumYrwJRT.N2q/bKgprMD7jpKW5eGy0/Io4Dk1OTEfl3o/"],
  ] as const)
    await assertOnly(password, hash, "latin1");
});
