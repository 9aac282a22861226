// An anonymous volume that cannot be renamed cannot be kept, so a service that would keep it needs a choice.

import assert from "node:assert/strict";
import { test } from "node:test";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";

const CREATE = "create -d --no-resolve-image --name db";
const SIZED = "dst=/data,volume-opt=size=1G";

function commands() {
  const cluster = new StackCluster();
  return async (line: string) => {
    const words = ["service", ...line.split(" ")];
    const { code, err } = await runCommand(words, { control: cluster.client, env: { DOCKER_CONFIG: "/nowhere" } });
    cluster.fake.settle();
    return `${code} ${err}`;
  };
}

for (const mount of [SIZED, "dst=/data,volume-driver=rclone", "dst=/data/{{.Task.Slot}}"])
  test(`it is rejected unless it has a source or is disposable: ${mount}`, async () => {
    const run = commands();
    const rejected = /^1 .*anonymous volume at \/data\S* would be deleted with each task.*give the mount a source/s;
    for (const flags of ["--replicas 1", "--mode global", "--replicas 2 --anonymous-volumes keep"])
      assert.match(await run(`${CREATE} ${flags} --mount ${mount} db:1`), rejected, flags);
    assert.match(await run(`${CREATE} db:1`), /^0 /);
    assert.match(await run(`update -d --mount-add ${mount} db`), rejected);
    assert.match(await run(`update -d --mount-add ${mount} --anonymous-volumes discard db`), /^0 /);
  });

test("it is accepted where nothing would be kept, or nothing is lost", async () => {
  for (const flags of [
    `--mode replicated-job --mount ${SIZED}`,
    "--mount dst=/data,volume-opt=type=tmpfs,volume-opt=device=tmpfs",
    "--mount dst=/data,volume-opt=type=nfs,volume-opt=device=:/db,volume-opt=o=addr=192.0.2.9",
  ])
    assert.match(await commands()(`${CREATE} ${flags} db:1`), /^0 /, flags);
  const run = commands();
  assert.match(await run(`${CREATE} --replicas 2 --mount ${SIZED} db:1`), /^0 /);
  assert.match(await run("scale -d db=1"), /^0 /);
});
