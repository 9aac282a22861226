// Streams that are saturated in both directions complete without losing a byte, on one node and through a follower and
// the leader to a worker.

import assert from "node:assert/strict";
import { before, test } from "node:test";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";

const lab = await openTestLab({ name: "both", managers: 2, workers: 1 });
const DEMO = "tsswarm/demo:1";
const SIZE_BYTES = 30_000_000;

/** Runs a shell script with the CLI on its PATH, and returns its output. */
async function sh(node: string, script: string): Promise<string> {
  const env = { PATH: `${BIN_DIR}:${process.env["PATH"] ?? ""}` };
  const ran = await lab.on(node, ["bash", "-eo", "pipefail", "-c", `cd ${lab.scratch}; ${script}`], { env });
  assert.equal(ran.code, 0, ran.stderr);
  return ran.stdout;
}

before(async () => {
  await lab.create("far", "--constraint", "node.hostname==w1", "--stop-grace-period", "0s", DEMO, "sleep", "3600");
  await lab.run("run", "-d", "--name", "near", DEMO, "sleep", "3600");
  await lab.untilRunning("far", 1);
  await sh("m1", `head -c ${SIZE_BYTES} /dev/urandom >large; head -c 300000 large >small`);
});

for (const [what, node, command] of [
  ["an exec in a container", "m1", "tsswarm exec -i near cat"],
  ["an attached container", "m1", `tsswarm run -i --rm ${DEMO} cat`],
  ["an exec in a task, through a follower", "m2", "tsswarm exec -i far.1 cat"],
] as const) {
  test(`${what} echoes a large input to a reader that starts late`, async () => {
    await sh(node, `${command} <large | (sleep 2; cmp - large)`);
  });

  test(`${what} echoes many tiny writes, four at a time`, async () => {
    const one = `dd if=small bs=7 status=none | ${command} | dd bs=7 status=none | cmp - small`;
    await sh(node, `for i in 1 2 3 4; do (${one}) & all="$all $!"; done; for pid in $all; do wait $pid; done`);
  });
}

test("a stream with a stalled reader does not block others on the same connections", async () => {
  const stalled = "tsswarm exec -i far.1 cat <large | (until [ -e go ]; do sleep 0.1; done; cmp - large)";
  await sh("m2", `(${stalled}) & tsswarm exec -i far.1 cat <large | cmp - large; touch go; wait $!`);
});

test("cp copies 20,000 files in and out", async () => {
  await sh("m1", "mkdir in; head -c 2000000 large | split -a 5 -b 100 - in/");
  await sh("m1", "tsswarm cp in near:/in; tsswarm cp near:/in out; diff -r in out");
});

test("an image is piped from save to load, and fetched by another node", async () => {
  await sh("m1", `mkdir image; cp large image; printf 'FROM ${DEMO}\\nCOPY large /\\n' >image/Dockerfile`);
  await sh("m1", "tsswarm build -q -t large:1 image; tsswarm image save large:1 | tsswarm image load");
  await lab.create("large", "--constraint", "node.hostname==w1", "large:1", "sleep", "3600");
  await lab.untilRunning("large", 1);
  await sh("m2", "tsswarm exec large.1 cat /large | cmp - large");
});
