// A standalone container with a user namespace, through a downgrade to 0.2.0 and back.

import assert from "node:assert/strict";
import { test } from "node:test";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "userns", release: "0.2.0", managers: 1, workers: 0 });
const { lab } = mixed;

test("0.2.0 keeps the container, but does not start it without its user namespace", async () => {
  await mixed.replace("m1", "current");
  await lab.run("run", "-d", "--name", "private", "--userns", "private", DEMO);
  await mixed.replace("m1", "earlier");
  // This makes 0.2.0 write the record again.
  await mixed.earlier("m1", "rename", "private", "kept");
  assert.match(await mixed.earlier("m1", "exec", "kept", "cat", "/proc/self/uid_map"), /2100000000/);
  await mixed.earlier("m1", "stop", "-t", "0", "kept");
  await assert.rejects(mixed.earlier("m1", "start", "kept"), /user namespace .* needs tsswarm 0\.3\.0/);
  await mixed.replace("m1", "current");
  await lab.run("start", "kept");
  assert.match(await lab.run("exec", "kept", "cat", "/proc/self/uid_map"), /2100000000/);
});
