// Tests the warnings about allow-lists that can be bypassed.

import assert from "node:assert/strict";
import { test } from "node:test";
import { RouteList } from "../../../../proto/gen/route-specs.ts";
import { warningsOf } from "../../../../manager/lifecycle/services/prepare.ts";
import { addCluster, memoryStore, webSpec } from "../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

const OFFICE = ["192.0.2.0/24"];

async function warnings(isIsolated: boolean, allow: string[]): Promise<string> {
  const store = memoryStore(new ManualClock(0));
  await addCluster(store, isIsolated ? { networkIsolation: true } : {});
  const spec = webSpec();
  const routes = RouteList.create({ routes: [{ hosts: ["shop.test"], path: "/admin", port: 80, allow }] });
  return warningsOf(store.view(), { ...spec, routes })
    .filter((warning) => warning.includes("allow-list"))
    .join("\n");
}

test("an allow-list without network isolation gets a warning", async () => {
  assert.match(await warnings(false, OFFICE), /^network isolation is off.* shop.test\/admin .*--network-isolation"$/);
  assert.equal(await warnings(true, OFFICE), "");
  assert.equal(await warnings(false, []), "");
});
