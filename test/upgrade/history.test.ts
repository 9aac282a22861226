// Manager history in a cluster with an earlier release, and across a temporary downgrade.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import { MixedLab } from "./support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "past", managers: 2, workers: 1 });
const CREATED =
  "events --since 1h --until 0s --filter type=service --filter event=create --format {{.Actor.Attributes.name}}";

const create = (name: string): Promise<string> =>
  mixed.earlier("m1", "service", "create", "-d", "--replicas", "0", "--name", name, DEMO);
const created = async (node: string): Promise<string> => (await mixed.current(node, ...CREATED.split(" "))).trim();

test("changes made under the earlier release are recorded from the log, also after a downgrade", async () => {
  await create("before");
  await mixed.upgrade("m1");
  await create("beside");
  await mixed.takeBack("m1");
  await create("back");
  await mixed.upgrade("m1");
  assert.equal(await created("m1"), "before\nbeside\nback");
});

test("a promoted node fetches the history from the manager that has one, and loses it when it is demoted", async () => {
  const folder = `${labNodePaths(mixed.lab.lab.name, "w1").stateDir}/manager/history`;
  await mixed.upgrade("w1");
  await mixed.current("m1", "node", "promote", "w1");
  await eventually(
    async () => ((await created("w1")) === "before\nbeside\nback" ? true : undefined),
    () => "w1 has the history",
  );
  assert.ok(existsSync(folder));
  await mixed.current("m1", "node", "demote", "w1");
  await eventually(
    () => (existsSync(folder) ? undefined : true),
    () => "w1's history is gone",
  );
});
