// The network commands and `info` of this CLI work with an earlier daemon, and those of the earlier CLI with this daemon.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Command, MixedLab } from "./support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "netcmd", managers: 1, workers: 0 });

async function checkCommands(command: Command): Promise<void> {
  const network = (...words: string[]): Promise<string> => command("m1", "network", ...words);
  const listed = (): Promise<string> => network("ls", "-f", "type=custom", "--format", "{{.Name}} {{.Scope}}");
  for (const scope of ["swarm", "local"]) {
    const flags = scope === "local" ? ["--scope", scope] : ["-d", "overlay"];
    const id = await network("create", ...flags, "one");
    await network("create", ...flags, "two");
    assert.equal(await listed(), `one ${scope}\ntwo ${scope}\n`);
    assert.equal(await network("inspect", "-f", "{{.Id}}", "one"), id);
    assert.equal(await network("rm", "one"), "one\n");
    assert.equal(await network("prune", "-f"), "Deleted Networks:\ntwo\n\n");
    assert.equal(await listed(), "");
  }
  assert.equal(await command("m1", "info", "--format", "{{.Name}} {{.Swarm.Managers}} {{.OSType}}"), "m1 1 linux\n");
}

test("this CLI with the earlier daemon", () => checkCommands(mixed.current));

test("the earlier CLI with this daemon", async () => {
  await mixed.upgrade("m1");
  await checkCommands(mixed.earlier);
});
