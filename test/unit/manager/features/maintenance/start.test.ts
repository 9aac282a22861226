// The checks before an upgrade.

import assert from "node:assert/strict";
import { test } from "node:test";
import { HostReport, type StartUpgradeRequest, UpgradeTimes } from "../../../../../proto/gen/maintenance.ts";
import { NodeStatus, NodeStatus_State, UpdateStatus, UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import { NodeRole } from "../../../../../proto/gen/specs.ts";
import type { NormalizedNode } from "../../../../../proto/model/objects.ts";
import { NEW, OLD, packageOf } from "../../../../support/clusters/fake-host.ts";
import { addService } from "../../../../support/manager/cluster-state.ts";
import { UpgradeRig } from "./upgrade-rig.ts";

const ARM = { format: "rpm", architecture: "arm64" };
const host = (change: Partial<HostReport>): Partial<NormalizedNode> => ({
  host: HostReport.create({ installed: packageOf(OLD).info, hasPackage: true, hasSystemd: true, ...change }),
});

test("lists every reason not to upgrade, and stores nothing", async (t) => {
  const rig = await UpgradeRig.open(t, "m1");
  const cases: [Partial<NormalizedNode>, string][] = [
    [{ status: NodeStatus.create({ state: NodeStatus_State.DOWN }) }, "is down"],
    [{ role: NodeRole.MANAGER }, "is changing"],
    [{ host: undefined }, "has not reported its host yet"],
    [host({ installed: undefined }), "runs from a clone"],
    [host({ hasSystemd: false }), "is not started by systemd"],
    [host({ needsUnlock: true }), "would wait for its unlock key"],
    [host({ installed: packageOf("0.10.0-1").info }), "runs 0.10.0-1, and cannot be downgraded"],
    [host({ installed: packageOf(OLD, ARM).info }), "needs .* tsswarm-0.4.1.aarch64.rpm"],
    [host({ hasPackage: false }), ".* --previous tsswarm_0.4.0_amd64.deb"],
  ];
  for (const [at, [change]] of cases.entries()) await rig.join(`w${at}`).then(() => rig.change(`w${at}`, change));
  await addService(rig.store, "s1", { updateStatus: UpdateStatus.create({ state: UpdateStatus_State.UPDATING }) });
  const { version } = rig.store;
  for (const [at, [, text]] of cases.entries()) await assert.rejects(rig.start(), new RegExp(`w${at} ${text}`));
  await assert.rejects(rig.start({ plan: true }), /service web is being updated/);
  assert.equal(rig.store.version, version);
});

test("rejects invalid requests", async (t) => {
  const rig = await UpgradeRig.open(t, "m1");
  const requests: Partial<StartUpgradeRequest>[] = [
    { version: "latest" },
    { packages: [packageOf(NEW), packageOf(NEW)] },
    { packages: [packageOf(NEW, { format: "zip" })] },
    { packages: [{ ...packageOf(NEW), sha256: "" }] },
    { times: UpgradeTimes.create({ timeoutMs: 1_000 }) },
    { times: UpgradeTimes.create({ finishAfterMs: -1 }) },
  ];
  for (const request of requests) await assert.rejects(rig.start(request), { code: "InvalidArgument" });
});

test("a plan changes nothing, and each node is sent its own packages", async (t) => {
  const rig = await UpgradeRig.open(t, "m1 w1");
  await rig.change("w1", host({ installed: packageOf(OLD, ARM).info, hasPackage: false }));
  const packages = [packageOf(NEW), packageOf(NEW, ARM), packageOf(OLD, ARM)];
  const { version } = rig.store;
  assert.match((await rig.start({ packages, plan: true })).warnings.join(), /fewer than 3 managers/);
  assert.equal(rig.store.version, version);
  await rig.start({ packages });
  await rig.clock.advance(1_000);
  const [m1, w1] = ["m1", "w1"].map((id) => rig.store.view().nodes.get(id)?.hostOrder);
  assert.deepEqual([m1?.next, w1?.next, w1?.previous, m1?.previous], [...packages, undefined]);
});
