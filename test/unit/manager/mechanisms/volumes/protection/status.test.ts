// Tests how lists, `why`, the cluster check, metrics and events show automatic failover.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { listAlerts } from "../../../../../../manager/features/alerts/list.ts";
import { listClusterVolumes } from "../../../../../../manager/lifecycle/volumes/list.ts";
import { why } from "../../../../../../manager/features/why/why.ts";
import { commitEvents } from "../../../../../../manager/features/events/commit-events.ts";
import { volumeFamilies } from "../../../../../../manager/app/metrics/volumes.ts";
import { RESPONSES } from "../../../../../../manager/control/view/responses.ts";
import { whyText } from "../../../../../../deploy/cli/why.ts";
import { User } from "../../../../../../proto/gen/users.ts";
import { normalizeUser } from "../../../../../../proto/model/users/user.ts";
import { collectPages } from "../../../../../../proto/rpc/pages.ts";
import { runCommand } from "../../../../../support/cli/run-command.ts";
import { EpochCluster, replicated } from "../../../../../support/clusters/epoch-cluster.ts";
import { whatIfDeps } from "../../../../../support/clusters/whatif.ts";
import { LOCAL } from "../../../../../support/manager/manager-group.ts";
import { openWorld } from "../../../features/readiness/world.ts";
import { arm, protectedCluster, unarmedCluster } from "./cluster.ts";
import { CATALOG } from "../../../../../../manager/features/catalog.ts";

const REF = { ref: "db" };

function depsOf(cluster: EpochCluster) {
  return { store: cluster.store, clock: whatIfDeps(cluster).clock, streams: { connect: () => Readable.from([]) } };
}

function listed(cluster: EpochCluster) {
  return listClusterVolumes(depsOf(cluster), { filters: [], sizes: false }, LOCAL.signal);
}

async function ls(cluster: EpochCluster, ...flags: string[]): Promise<string> {
  const { err, out } = await runCommand(["volume", "ls", "--cluster", ...flags], {
    control: { listClusterVolumes: () => listed(cluster) },
  });
  return out + err;
}

async function explained(cluster: EpochCluster): Promise<string> {
  return whyText(await why(depsOf(cluster), REF, LOCAL), { ...REF, nowMs: cluster.nowMs });
}

function metric({ nowMs, view }: EpochCluster, suffix: string): unknown {
  return volumeFamilies(view, nowMs)
    .find(({ name }) => name === `tsswarm_volume_${suffix}`)
    ?.points.map(({ value }) => value);
}

test("a volume is shown as unprotected, protected, failing over and failed over", async () => {
  const cluster = unarmedCluster();
  const { risks } = await openWorld({ store: cluster.store });
  assert.match(await ls(cluster), /FAILOVER\n.* unprotected\n.*by itself, because it is waiting for a lease/s);
  assert.match((await risks()).join(), /WARNING volume-unprotected\/data/);
  assert.deepEqual(metric(cluster, "protected"), [0]);
  arm(cluster);
  assert.match(await explained(cluster), /^db: volume data is protected/);
  assert.doesNotMatch((await risks()).join(), /volume-unprotected/);
  assert.deepEqual(metric(cluster, "protected"), [1]);
  cluster.lose("a");
  cluster.settle();
  assert.match(await ls(cluster), / failing over\n/);
  assert.match(cluster.reasonOf("db"), /wait until it fails over to host-b by itself at \S+:00:30Z[^"]*$/);
  cluster.settle(30_000);
  for (const text of [await ls(cluster), await explained(cluster)])
    assert.match(text, /lost any writes on host-a between/);
  assert.match((await risks()).join(), /WARNING volume-failover\/data/);
  assert.deepEqual(metric(cluster, "failover_timestamp_seconds"), [cluster.nowMs / 1_000]);
});

test("without the option, nothing is added", async () => {
  const cluster = new EpochCluster();
  cluster.start("db", [replicated("data")]);
  assert.match(await ls(cluster), /STATUS +REPLICA AGE\n/);
  assert.doesNotMatch(await ls(cluster, "--format=json"), /Failover/);
  assert.equal(metric(cluster, "protected"), undefined);
});

test("viewers see the problem without the node's error", async () => {
  const cluster = unarmedCluster();
  cluster.broken.set("b", "s3cret");
  cluster.settle();
  cluster.nowMs += 600_000;
  const reader = { user: normalizeUser(User.create()), view: cluster.view, nowMs: cluster.nowMs, request: REF };
  const alerts = [...listAlerts({ ...CATALOG, ...depsOf(cluster) })].flatMap((page) => page.alerts);
  for (const shown of [
    RESPONSES.listClusterVolumes?.(reader)(await collectPages(listed(cluster))),
    RESPONSES.why?.(reader)(await why(depsOf(cluster), REF, LOCAL)),
    RESPONSES.listAlerts?.(reader)({ alerts }),
  ]) {
    assert.match(JSON.stringify(shown), /from its standby: <hidden>/);
    assert.doesNotMatch(JSON.stringify(shown), /s3cret/);
  }
});

test("transfers and kept snapshots cause no event, and a change of protection causes one", () => {
  const cluster = protectedCluster();
  const changes: (string | undefined)[] = [];
  cluster.store.subscribe((commit) =>
    changes.push(
      ...commitEvents({ ...commit, view: cluster.view }).map(({ attributes }) => attributes["failover.new"]),
    ),
  );
  cluster.setDisk("a.data", { kept: { ids: {} } });
  cluster.settle(10_000);
  assert.equal(changes.length, 0);
  cluster.lose("b");
  cluster.settle();
  assert.deepEqual(changes.filter(Boolean), ["unprotected"]);
});
