// Reading htpasswd files.

import assert from "node:assert/strict";
import { test } from "node:test";
import { parseHtpasswd } from "../../../../../proto/model/routes/htpasswd.ts";
import { USERS } from "../../../../support/fixtures/htpasswd.ts";

test("a file may have a byte order mark, CRLF, blank lines and comments", () => {
  const users = new Map([USERS.md5, USERS.bcrypt, USERS.sha512].map((line) => line.split(":") as [string, string]));
  const text = `\uFEFF${USERS.md5} \r\n\r\n # staff\r\n${USERS.bcrypt}:Ann\n${USERS.sha512} # until May`;
  assert.deepEqual(parseHtpasswd(text), { kind: "valid", users });
});

test("a problem names the line and the fix, and quotes nothing", () => {
  for (const [line, problem] of [
    ["", /no users/],
    ["ann:hunter2", /^line 2 .*htpasswd -nB/],
    ["hunter2", /^line 2 is not USER:HASH/],
    [USERS.bcrypt.slice(0, -1), /^line 2 .*complete/],
    [USERS.md5.slice(3), /^line 2 must start with a user name/],
    [USERS.md5.split("$").join("$$"), /^line 2 .*Compose/],
    [`${USERS.md5},${USERS.sha1}`, /^line 2 has several users/],
    [`${USERS.md5}\n${USERS.md5}`, /^line 3 repeats/],
    [USERS.bcrypt.replace("05", "15"), /cost above 14/],
    [USERS.sha256.replace("2000", "200001"), /more than 200000 rounds/],
    [Buffer.from(USERS.md5, "utf16le").toString(), /UTF-8/],
    ["#".repeat(65_536), /64 KiB/],
    [Array.from({ length: 1_001 }, (_, index) => `${index}${USERS.md5}`).join("\n"), /1000 users/],
  ] as const) {
    const file = parseHtpasswd(`# users\n${line}`);
    assert.equal(file.kind, "invalid");
    assert.match(file.problem, problem);
    assert.doesNotMatch(file.problem, /hunter2|\$\w/);
  }
});
