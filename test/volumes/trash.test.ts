// Removes volumes on real nodes, restores them from the trash, and purges it.

import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { QUICK, running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "trash", workers: 1, heartbeatPeriodMs: 1_000 });

/** Returns both streams. */
async function run(line: string, expected = 0): Promise<string> {
  const { code, stderr, stdout } = await lab.tsswarm("m1", line.split(" "));
  assert.equal(code, expected, `${line}: ${stderr}`);
  return stdout + stderr;
}

const sh = (service: string, script: string): Promise<string> => lab.run("exec", `${service}.1`, "sh", "-c", script);
const listed = async (): Promise<string> => (await run("trash ls --format {{.Name}}:{{.Kind}}")).trim();
const onDisk = (): readonly string[] =>
  ["m1", "w1"].flatMap((node) => readdirSync(`${labNodePaths(lab.lab.name, node).stateDir}/volumes/.trash`));

for (const [name, options] of Object.entries({ plain: "", sized: ",volume-opt=size=128M,volume-opt=replicas=2" }))
  test(`a ${name} volume returns from the trash, also after its name was taken`, async () => {
    const create = async (paused = "m1"): Promise<void> => {
      await run(`node update --availability pause ${paused}`);
      await lab.create(name, ...QUICK, "--mount", `source=${name},target=/data${options}`, "tsswarm/demo:1");
      await running(lab, name);
      await run(`node update --availability active ${paused}`);
    };
    const remove = async (): Promise<void> => {
      await run(`service rm ${name}`);
      assert.match(await run(`volume rm --cluster ${name}`), /within 3 days, run "tsswarm trash restore \w+"/);
      assert.equal(await listed(), `${name}:volume`);
    };
    await create();
    await sh(name, "echo first > /data/rows");
    if (options !== "") await eventually(async () => / replica/.test(await run("volume ls --cluster")) || undefined);
    await remove();
    assert.match(await run(`trash restore ${name}`), /^Restored volume/m);
    await eventually(async () => (await listed()) === "" || undefined);
    await create();
    assert.equal((await sh(name, "cat /data/rows")).trim(), "first");

    await remove();
    await create("w1");
    await sh(name, "echo second > /data/rows");
    const advice = /"tsswarm (volume restore [^"]+)"/.exec(await run(`trash restore ${name}`, 1))?.[1] ?? "";
    await run(advice);
    assert.equal((await sh(name, "cat /data/rows")).trim(), "first");
    // What it displaced on the other node can return in the same way.
    const displaced = async (): Promise<string | undefined> => {
      const rows = await run("trash ls --filter node=m1 --format {{.ID}}:{{.Expires}}");
      return /^(\w+):in 3 days$/m.exec(rows)?.[1];
    };
    await run(`volume restore ${name} --trash ${await eventually(displaced)} --overwrite --stop`);
    assert.equal((await sh(name, "cat /data/rows")).trim(), "second");
    await eventually(async () => / root.* w1$/m.test(await run("trash ls")) || undefined);

    assert.match(await run("trash purge --all", 1), /This deletes for good:.*add --yes/s);
    assert.notDeepEqual(onDisk(), []);
    await run(`trash purge --yes ${name}`);
    assert.deepEqual([await listed(), onDisk()], ["", []]);
    assert.match(await run("audit"), new RegExp(`purge +trash ${name}`));
  });
