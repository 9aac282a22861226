// Tests the secret and config subcommands, their flags and their JSON against an in-memory manager.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { parseFileReference } from "../../../../../deploy/cli/service/flags/files.ts";
import { Fields } from "../../../../../deploy/docker/json/fields.ts";
import { readReferences, referencesJson } from "../../../../../deploy/docker/json/file-references.ts";
import { readFile } from "../../../../../deploy/docker/json/files.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { LOCAL, set } from "../../../../support/clusters/network-control.ts";
import { type CommandSetup, runCommand } from "../../../../support/cli/run-command.ts";

const control = Object.fromEntries(
  Object.entries((await set()).control).map(([name, call]) => [name, (request: never) => call(request, LOCAL)]),
) as NonNullable<CommandSetup["control"]>;

async function run(line: string, input = "", stage: CommandSetup = {}): Promise<string> {
  const { err, out } = await runCommand(line.split(" "), {
    control,
    stdin: Readable.from([Buffer.from(input)]),
    ...stage,
  });
  return out + err;
}

test("create, ls, inspect, set and rm", async () => {
  assert.match(await run("config create -l a=b site -", "one\r\n"), /^\w{25}\n$/);
  assert.match(await run("config ls -f label=a"), /^ID +NAME +CREATED +UPDATED\n\w{25} +site /);
  assert.match(await run("secret ls"), /^ID +NAME +DRIVER +CREATED +UPDATED\n$/);
  assert.equal(await run("config inspect -f {{.Spec.Data}} site"), "b25lDQo=\n");
  assert.equal(await run("config set site", "two"), "site is now at version 2\n");
  assert.equal(await run("config set site", "two"), "site is unchanged at version 2\n");
  assert.match(await run("config inspect --pretty site"), / - 2 \(current\), of .*\nData:\ntwo\n$/);
  assert.equal(await run("config rm none site"), "site\nError response from daemon: config none not found\n");
});

test("reports empty, endless or missing content", async () => {
  assert.equal(await run("secret create a -"), "error reading from STDIN: data is empty\n");
  assert.equal(
    await run("secret create a /dev/zero"),
    "error reading from /dev/zero: a secret must not exceed 500 KiB\n",
  );
  assert.match(await run("secret create a /no/such"), /^error reading from \/no\/such: /);
  assert.match(await run("secret create -d vault a"), /^--driver is not supported/);
});

test("services can add, show and remove secrets and configs", async () => {
  for (const name of ["db", "next"]) await run(`secret create ${name}`, "x");
  await run("service create -d --no-resolve-image --name web --secret db web:1");
  assert.match(await run("service inspect --pretty web"), /Secrets:\n +- db \(version 1\) -> \/run\/secrets\/db\n/);
  const add = "--secret-add source=next,target=db,uid=7,mode=0400";
  assert.match(await run(`service update -d ${add} web`), /secret 'db' and secret 'next' have a conflicting target/);
  assert.match(
    await run(`service update --plan --secret-rm db ${add} web`),
    /\+ task.container.secrets: next \(version 1\) -> \/run\/secrets\/db \(7:0, 0400\)/,
  );
  assert.equal(await run("service update -d --secret-rm db web"), "web\n");
  assert.equal(await run("secret rm db"), "db\n");
});

test("a reference is the same whether it comes from the flag or from Docker's JSON", () => {
  const random = seededRandom(3);
  for (let round = 0; round < 200; round += 1) {
    const [mode, uid, target] = [
      round === 0 ? 0 : random.int(0, 0o1000),
      String(random.int(0, 70_000)),
      `/a,b=${round}`,
    ];
    const reference = parseFileReference(`Source=db,"target=${target}",uid=${uid},mode=0${mode.toString(8)}`);
    const unset = { id: "", version: 0, gid: "", env: undefined, access: undefined };
    assert.deepEqual(reference, { ...unset, name: "db", target, uid, mode });
    assert.deepEqual(readReferences(Fields.of({ Configs: referencesJson([reference], "Config") }), "Config"), [
      reference,
    ]);
  }
  for (const text of ["", "target=a", "db,target=a", "src=db,mode=089", "src=db,owner=a"])
    assert.throws(() => parseFileReference(text), { code: "InvalidArgument" });
  assert.throws(() => readFile(Fields.of({ Name: "a", Data: "my password!" })), /invalid Data: it must be base64$/);
});

test("no backup is written with an empty passphrase", async () => {
  const local = { backup: () => Readable.from([{ chunk: Buffer.from("tsswarm backup\n") }]) };
  const line = "system backup -o - --passphrase-file -";
  assert.match(await run(line, "\r\n", { local }), /^--passphrase-file - is empty/);
});
