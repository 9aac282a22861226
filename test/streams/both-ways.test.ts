// Streams that are saturated in both directions complete without losing a byte, on one node and through a follower and
// the leader to a worker.

import { test } from "node:test";
import { DEMO, sh } from "./support/stream-lab.ts";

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
