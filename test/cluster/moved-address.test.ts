// A single-manager cluster keeps working when the manager restarts with a new address, and a worker can rejoin it
// there.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "./support/timeouts.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "moved", workers: 1 });

/** Waits until the command's output on m1 matches. */
async function shows(words: readonly string[], expected: RegExp): Promise<void> {
  let last = "";
  await eventually(
    async () => {
      const ran = await lab.tsswarm("m1", words);
      last = ran.stdout + ran.stderr;
      return expected.test(last) ? true : undefined;
    },
    () => `tsswarm ${words.join(" ")}: ${last}`,
    { stepMs: 500 },
  );
}

test("a manager whose address changed stays leader and reports the new address", async () => {
  await lab.create("web", "--replicas", "2", "tsswarm/demo:1");
  await lab.untilRunning("web", 2);
  const before = lab.address("m1");
  const now = "10.77.0.99";
  await lab.kill("m1");
  const { stdout } = await lab.on("m1", ["ip", "-o", "-4", "addr", "show", "to", before]);
  const device = stdout.split(/\s+/)[1] ?? "";
  await lab.on("m1", ["ip", "addr", "del", `${before}/24`, "dev", device]);
  await lab.on("m1", ["ip", "addr", "add", `${now}/24`, "dev", device]);
  const nodes = lab.lab.nodes.map((node) => (node.name === "m1" ? { ...node, address: now } : node));
  lab.adopt({ ...lab.lab, nodes });
  await lab.start("m1");
  await shows(["node", "ls"], /m1 +Ready +Active +Leader/);
  await shows(["swarm", "join-token", "worker"], new RegExp(` ${now}:2377`));
  await shows(["node", "inspect", "m1", "--format", "{{.Status.Addr}}"], new RegExp(`^${now}\n$`));

  await shows(["node", "ls"], /w1 +Down/);
  const token = (await lab.run("swarm", "join-token", "-q", "worker")).trim();
  const joined = await lab.tsswarm("w1", ["swarm", "join", "--token", token, `${now}:2377`]);
  assert.equal(joined.code, 0, joined.stderr);
  await shows(["node", "ls"], /w1 +Ready/);
  await lab.untilRunning("web", 2);
});
