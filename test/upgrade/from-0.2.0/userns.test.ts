// User namespaces and 0.2.0: a container through a downgrade and back, and the first service after an upgrade.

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

test("the first service with a user namespace is placed, although the node's support was not stored", async () => {
  const node = (): Promise<string> => lab.run("node", "inspect", "--pretty", "m1");
  assert.doesNotMatch(await node(), /User Namespaces/);
  await lab.run("service", "create", "--quiet", "--name", "web", "--userns", "private", DEMO);
  assert.match(await node(), /User Namespaces:\s+Yes/);
  await mixed.earlier("m1", "service", "scale", "web=2");
  for (const { status } of await lab.untilRunning("web", 2))
    assert.match(await lab.run("exec", status.container?.containerId ?? "", "cat", "/proc/self/uid_map"), /2100000000/);
});
