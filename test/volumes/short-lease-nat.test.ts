// The keepers renew a short lease without their daemons, also when NAT separates the home from its standby.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { daemonPid } from "../../deploy/lab/process.ts";
import { SHORT } from "../../proto/model/volume/lease.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { isFrozen, shortLeaseOf, termOf, untilProtected } from "./support/protection.ts";

const MOUNT = "src=data,dst=/data,volume-opt=size=256M,volume-opt=replicas=2,volume-opt=failover-max-loss=15s";
const WRITER = "while echo row >> /data/rows; do sleep 0.2; done";

const lab = await openTestLab({ name: "shortnat", topology: "sites", managers: 3, workers: 1, encryptDataPath: true });

test("a pause of both daemons freezes nothing across NAT", async () => {
  const constraints = ["m1", "m2"].map((name) => `--constraint=node.hostname!=${name}`);
  await lab.create("db", ...constraints, "--mount", MOUNT, "tsswarm/demo:1", "sh", "-c", WRITER);
  const { home, standby } = await untilProtected(lab, "data");
  await eventually(() => termOf(lab, home)?.lengthMs === SHORT.leaseMs || undefined);
  const lease = shortLeaseOf(lab, home);
  const pids = [home, standby].map((node) => daemonPid(lab.lab, node) ?? assert.fail(`${node} has no daemon`));
  for (const pid of pids) process.kill(pid, "SIGSTOP");
  try {
    for (const endMs = performance.now() + 20_000; performance.now() < endMs;) {
      await sleep(100);
      assert.equal(isFrozen(lab, home), false);
    }
  } finally {
    for (const pid of pids) process.kill(pid, "SIGCONT");
  }
  assert.equal(shortLeaseOf(lab, home), lease);
});
