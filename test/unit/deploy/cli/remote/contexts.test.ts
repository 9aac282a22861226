// `tsswarm context`, and the order in which flags, variables and the saved context apply.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { parseContext } from "../../../../../deploy/client/contexts/parse.ts";
import { select } from "../../../../../deploy/client/contexts/selection.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { TLS, credentials, scratch } from "./fixtures.ts";

const FILE = { version: 1, endpoints: ["tcp://192.0.2.1:2377", "tcp://192.0.2.2:2377"], tls: TLS };
const TEXT = JSON.stringify(FILE, undefined, 2);

async function withProd(t: TestContext) {
  const env = { HOME: scratch(t) };
  const run = (line: string, now = 0) => runCommand(["context", ...line.split(" ")], { env, now });
  const path = join(env.HOME, "given");
  writeFileSync(path, TEXT);
  assert.deepEqual(await run(`import prod ${path}`), {
    code: 0,
    out: "prod\n",
    err: 'Successfully imported context "prod"\n',
  });
  return { env, path, run };
}

test("contexts are saved privately, listed, selected and removed", async (t) => {
  const { env, path, run } = await withProd(t);
  const mode = (name: string) => statSync(join(env.HOME, ".config/tsswarm", name)).mode & 0o777;
  assert.deepEqual([mode("contexts"), mode("contexts/prod.json")], [0o700, 0o600]);
  assert.match((await run(`import prod ${path}`)).err, /already exists/);
  assert.equal((await run(`import --force prod ${path}`)).code, 0);
  assert.equal((await run("create box --description mine --docker host=ssh://a,host=ssh://b")).out, "box\n");
  assert.match((await run("use absent")).err, /does not exist/);
  await run("use prod");
  assert.equal((await run("show")).out, "prod\n");
  assert.match((await run("ls")).out, /^box +mine +ssh:\/\/a,ssh:\/\/b *\ndefault .*\nprod \* +tcp:/m);
  assert.match((await run("ls", Date.now() + 7_200_000)).out, /certificate has expired/);
  assert.equal((await run("inspect -f {{.Endpoints.docker.Host}}")).out, "tcp://192.0.2.1:2377\n");
  assert.doesNotMatch((await run("inspect")).out, /BEGIN/);
  assert.match((await run("rm prod default absent box")).err, /"prod" is in use.*\n.*cannot be removed\n.*not exist/);
  await run("rm -f prod");
  assert.deepEqual([(await run("ls -q")).out, (await run("show")).out], ["default\n", "default\n"]);
});

test("invalid names and endpoints are rejected", async (t) => {
  const { run } = await withProd(t);
  const cases = {
    "create ../x --from prod": /name "..\/x" is invalid/,
    "create default --from prod": /reserved/,
    "create x": /either --docker/,
    "create x --docker host=tcp://m1": /needs ca, cert and key/,
    "create x --docker host=m1": /absolute path/,
    "create x --docker host=ssh://m1,skip-tls-verify=true": /invalid --docker value/,
    "rm ../x": /is invalid/,
  };
  for (const [line, expected] of Object.entries(cases)) {
    const { code, err } = await run(line);
    assert.match(err, expected, line);
    assert.equal(code, 1, line);
  }
});

test("an export is private, complete, and replaces no file", async (t) => {
  const { env, path, run } = await withProd(t);
  const exported = join(env.HOME, "out");
  await run(`export prod ${exported}`);
  assert.deepEqual(JSON.parse(readFileSync(exported, "utf8")), FILE);
  assert.equal(statSync(exported).mode & 0o777, 0o600);
  assert.match((await run(`export --docker prod ${path}`)).err, /already exists/);
});

test("a context file may be UTF-16, have a BOM and CRLF, or be base64", () => {
  const windows = `\uFEFF${TEXT.replaceAll("\n", "\r\n")}\r\n`;
  const forms = [Buffer.from(windows), Buffer.from(windows, "utf16le"), Buffer.from(windows, "utf16le").swap16()];
  const encoded = forms.map((form) => Buffer.from(form.toString("base64").replace(/.{76}/g, "$&\n")));
  for (const form of [...forms, ...encoded]) assert.deepEqual(parseContext(form, "f"), FILE);
  assert.throws(() => parseContext(Buffer.from(TEXT, "utf16le"), "f"), /in f: line 1 .*without a byte order mark/);
});

test("a damaged context file is rejected without quoting it", async () => {
  const damaged = (changes: object) => () => parseContext(Buffer.from(JSON.stringify({ ...FILE, ...changes })), "f");
  for (const text of ["", TEXT.slice(0, -40), "null"])
    assert.throws(() => parseContext(Buffer.from(text), "f"), /^SwarmError: invalid context in f: expected the [^{]*$/);
  assert.throws(damaged({ version: 2 }), /newer release/);
  assert.throws(damaged({ endpoints: [] }), /1 to 64 endpoints/);
  assert.throws(damaged({ tls: { ...TLS, ca: "" } }), /ca must be a certificate/);
  assert.throws(damaged({ tls: { ...TLS, key: (await credentials()).key } }), /key does not match cert/);
});

test("flags win over TSSWARM_HOST, TSSWARM_CONTEXT, TSSWARM_CONTEXT_DATA and the saved context, in this order", async (t) => {
  const { env: saved, run } = await withProd(t);
  await run("use prod");
  const data = { ...saved, TSSWARM_CONTEXT_DATA: "{}" };
  const named = { ...data, TSSWARM_CONTEXT: "test" };
  const env = { ...named, TSSWARM_HOST: "/lab.sock" };
  assert.deepEqual(select({ env: saved }), { kind: "context", name: "prod", isSaved: true });
  assert.deepEqual(select({ env: data }), { kind: "data", text: "{}" });
  assert.deepEqual(select({ env: named }), { kind: "context", name: "test", isSaved: false });
  assert.deepEqual(select({ env }), { kind: "host", host: "/lab.sock" });
  assert.deepEqual(select({ env, context: "default" }), { kind: "host", host: "/lab.sock" });
  assert.deepEqual(select({ env, context: "x" }), { kind: "context", name: "x", isSaved: false });
  assert.deepEqual(select({ env, host: "ssh://m1" }), { kind: "host", host: "ssh://m1" });
  assert.throws(() => select({ env, host: "ssh://m1", context: "x" }), /conflicting options/);
  assert.throws(() => select({ env, context: "x", tlsverify: true }), /conflicting options/);
  assert.throws(() => select({ env, node: "" }), /--node is empty/);
  for (const name of ["TSSWARM_HOST", "TSSWARM_CONTEXT", "TSSWARM_CONTEXT_DATA"])
    assert.throws(() => select({ env: { ...saved, [name]: "" } }), new RegExp(`${name} is empty`));
});

test("the docker command of the tsswarm-docker package never uses a context", (t) => {
  const dir = scratch(t);
  writeFileSync(join(dir, "tsswarm"), '#!/bin/sh\necho "$TSSWARM_CONTEXT $*"\n', { mode: 0o755 });
  const script = fileURLToPath(new URL("../../../../../deploy/packaging/package/docker/docker.sh", import.meta.url));
  const env = { PATH: `${dir}:/usr/bin:/bin`, HOME: dir, TSSWARM_CONTEXT: "prod" };
  const docker = (line: string) => spawnSync("sh", [script, ...line.split(" ")], { env, encoding: "utf8" });
  assert.equal(docker("ps").stdout, "default ps\n");
  for (const line of ["context use prod", "--context prod ps", "-c prod ps"])
    assert.match(docker(line).stderr, /cannot use contexts/);
});
