// The leader is killed under load. No acknowledged write is lost, no read is stale, and tasks keep running.

import { test } from "node:test";
import { FaultLab, pause } from "./support/fault-lab.ts";

const cluster = await FaultLab.open({ name: "flead", managers: 3 });

test("the leader is killed with -9, three times", async () => {
  await cluster.under(async () => {
    for (let round = 0; round < 3; round += 1) {
      const leader = await cluster.leader();
      await cluster.lab.kill(leader);
      await pause(1_500);
      await cluster.spawn(leader);
      await cluster.untilWhole();
    }
  });
});
