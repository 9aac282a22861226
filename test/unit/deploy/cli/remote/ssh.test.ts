// The ssh transport, with a script in place of ssh.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { parseEndpoint } from "../../../../../deploy/client/contexts/endpoint.ts";
import { clientFor, scratch } from "./fixtures.ts";

async function through(t: TestContext, script: string | undefined, command?: string) {
  const dir = scratch(t);
  if (script !== undefined)
    writeFileSync(join(dir, "ssh"), `#!/bin/sh\necho "$*" > "$0.args"\n${script}\n`, { mode: 0o755 });
  const { version } = await clientFor(t, { host: "ssh://ann@[2001:db8::1]:2222", env: { PATH: dir } }, command);
  const error = await version().then(() => assert.fail("it connected"), String);
  return { error, args: () => readFileSync(join(dir, "ssh.args"), "utf8") };
}

test("ssh gets the address as separate arguments, and its error is shown", async (t) => {
  const { args, error } = await through(t, 'echo "Permission denied (publickey)." >&2; exit 255');
  assert.match(args(), / -l ann -p 2222 -- 2001:db8::1 tsswarm system dial-stdio\n$/);
  assert.doesNotMatch(args(), /BatchMode/);
  assert.match(error, /daemon at ssh:\/\/ann@\[2001:db8::1\]:2222: Permission denied \(publickey\)\.$/);
  assert.match((await through(t, "exit 255", "__complete")).args(), /BatchMode=yes/);
});

test("problems on either host are explained", async (t) => {
  const cases = [
    [undefined, /ssh is not installed on this host/],
    ['echo "sh: tsswarm: not found" >&2; exit 127', /tsswarm is not installed there/],
    ["echo Welcome; read line", /login shell printed "Welcome\\n"/],
    ["exit 0", /ssh exited with status 0/],
  ] as const;
  for (const [script, expected] of cases) assert.match((await through(t, script)).error, expected);
});

test("an address cannot carry options, shell syntax or a password", () => {
  const hosts = [
    "-oX=y",
    "-l@m1",
    "a@-m1",
    "m1;id",
    "$(id)",
    "a b",
    "m1\n",
    "%2dx",
    "m1:0",
    "m1:70000",
    "m1/x",
    "[x]",
    "",
  ];
  for (const url of [...hosts.map((host) => `ssh://${host}`), "tcp://ann@m1", "http://m1"])
    assert.throws(() => parseEndpoint(url), /invalid daemon address/, url);
  assert.throws(() => parseEndpoint("ssh://ann:secret@m1"), /"ssh:\/\/ann:\*\*\*@m1"/);
});
