// `doctor --cluster`: its sources, and accepting risks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { failureRisks } from "../../../../../manager/features/readiness/failures.ts";
import { predictEach } from "../../../../../manager/features/whatif/predict.ts";
import { exhausted } from "../../../../../proto/base/errors.ts";
import { Webhook } from "../../../../../proto/gen/alerts.ts";
import { BackupDestination, BackupState } from "../../../../../proto/gen/backups.ts";
import { NetworkDoctorResponse } from "../../../../../proto/gen/control.ts";
import { HostReport } from "../../../../../proto/gen/maintenance.ts";
import { NodeDescription, NodeStatus, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { Mount } from "../../../../../proto/gen/specs.ts";
import { User } from "../../../../../proto/gen/users.ts";
import { VolumeCopy } from "../../../../../proto/gen/volumes.ts";
import { Impact_Outcome, Scenario } from "../../../../../proto/gen/whatif.ts";
import { VERSION } from "../../../../../proto/model/levels.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { normalizeUser } from "../../../../../proto/model/users/user.ts";
import { EpochCluster, replicated } from "../../../../support/clusters/epoch-cluster.ts";
import { local } from "../../../../support/clusters/volume-cluster.ts";
import { whatIfDeps } from "../../../../support/clusters/whatif.ts";
import { addNode, addService, webSpec } from "../../../../support/manager/cluster-state.ts";
import { LOCAL } from "../../../../support/manager/manager-group.ts";
import { BASELINE, DAY_MS, NO_BTRFS, openWorld } from "./world.ts";

const HOME = withMeta(VolumeCopy.create({ id: "a.data", name: "data", nodeId: "a", homeOf: ["web"] }));

test("a silent or down node is listed once, and never as healthy", async () => {
  const network = NetworkDoctorResponse.create({
    nodes: ["b", "down"].map((id) => ({ id, name: `host-${id}`, silence: "timeout" })),
    findings: [
      { kind: "unreachable", nodeIds: ["b"] },
      { kind: "mtu", nodeIds: ["new", "a"] },
      { kind: "offload", severity: 1 },
    ],
  });
  const { hosts, risks, store } = await openWorld({
    examineNetwork: () => Promise.resolve(network),
    hasSession: (id) => id !== "b",
  });
  await addNode(store, "down", { status: NodeStatus.create({ state: NodeStatus_State.DOWN }) });
  for (const [hostname, engineVersion] of Object.entries({ old: "0.4.0", new: VERSION }))
    await addNode(store, hostname, {
      description: NodeDescription.create({ hostname, engineVersion }),
      host: HostReport.create({ rebootRequired: true }),
    });
  hosts
    .set("a", [NO_BTRFS, { name: "state folder", detail: "full", optional: false }])
    .set("new", [NO_BTRFS])
    .set("b", "silent");
  assert.deepEqual(await risks(), [
    "ERROR host/state-folder/host-a",
    "ERROR network/mtu/host-a+new",
    "ERROR node-down/host-down",
    "UNKNOWN unchecked/node/host-b",
    "WARNING host/btrfs",
    "WARNING mixed-versions",
    "WARNING reboot-required",
  ]);
});

test("a check that fails or hangs is unknown, and the others still count", async () => {
  const { clock, handlers } = await openWorld({
    examineNetwork: () => new Promise(() => undefined),
    predictEach: () => Promise.reject(exhausted("too slow")),
  });
  const [{ risks }] = await Promise.all([
    handlers.checkCluster({ acceptedOnly: false }, LOCAL),
    clock.advance(100_000),
  ]);
  assert.deepEqual(new Set(risks.map(({ id }) => id)), new Set(["unchecked/network", "unchecked/whatif", ...BASELINE]));
});

test("predictions are listed once per cause", async () => {
  const lost = (kind: string, name: string, objectId = "") => ({ kind, name, objectId, outcome: Impact_Outcome.LOST });
  const scenarios = [
    { name: "a", impacts: [lost("volume", "data", HOME.id), lost("service", "web", "1"), lost("service", "pin", "2")] },
    { name: "b", impacts: [lost("quorum", "quorum"), lost("service", "api", "3")] },
    { name: "c", impacts: [lost("quorum", "quorum"), { kind: "routes", outcome: Impact_Outcome.DEGRADED }] },
  ].map((each) => Scenario.create(each));
  const { risks, run, store } = await openWorld({ predictEach: () => Promise.resolve(scenarios) });
  await store.update((tx) => tx.volumes.create(HOME));
  assert.deepEqual(
    await risks(),
    ["quorum", "service/pin", "volume/data"].map((id) => `WARNING whatif/${id}`),
  );
  assert.match((await run("doctor --cluster")).out, /whatif\/quorum: if b fails \(or c\)/);
});

test("a volume is a risk unless it can fail over", async () => {
  for (const mount of [local, replicated]) {
    const cluster = new EpochCluster();
    cluster.start("db", [mount("data")]);
    const risks = failureRisks(cluster.view, await predictEach(whatIfDeps(cluster), LOCAL.signal));
    assert.deepEqual(
      risks.map(({ id }) => id),
      mount === local ? ["whatif/volume/data"] : [],
    );
  }
});

test("data in use needs a scheduled and tested backup", async () => {
  const { clock, risks, run, store } = await openWorld();
  await store.update((tx) => tx.volumes.create(HOME));
  assert.deepEqual(await risks(), []);
  await addService(store, "web", { spec: webSpec({ mounts: [Mount.create({ source: "data" })] }) });
  await store.update((tx) => {
    tx.backupDestinations.create(withMeta(BackupDestination.create({ id: "d", name: "offsite" })));
    for (const volume of ["", "data"])
      tx.backupStates.create(
        withMeta(BackupState.create({ id: `of-${volume}`, volume, destinationId: "d", succeededAtMs: 1 })),
      );
  });
  assert.match((await run("doctor --cluster")).out, /no-backup\/data: .*no backup schedule.*no-state-backup/s);
  await store.update((tx) => {
    for (const state of tx.backupStates.all()) tx.backupStates.update({ ...state, dueAtMs: clock.now() + DAY_MS });
  });
  assert.deepEqual(await risks(), ["WARNING untested-backup/data", "WARNING untested-state-backup"]);
});

test("expiring credentials and failing webhooks are warnings", async () => {
  const { clock, risks, store } = await openWorld();
  const expiresAtMs = clock.now() + 15 * DAY_MS;
  await addNode(store, "c", { certExpiresAtMs: expiresAtMs });
  await store.update((tx) => {
    const credentials = [{ expiresAtMs, lifetimeMs: 90 * DAY_MS }];
    tx.users.create(normalizeUser(User.create({ id: "u", spec: { name: "ci" }, credentials })));
    tx.webhooks.create(withMeta(Webhook.create({ id: "w", origin: "https://chat.test", url: "x", error: "HTTP 410" })));
  });
  assert.deepEqual(await risks(), ["WARNING webhook-failing/chat.test"]);
  await clock.advance(2 * DAY_MS);
  assert.deepEqual((await risks()).slice(0, 2), ["WARNING expiring/node/host-c", "WARNING expiring/user/ci"]);
});

test("risks are accepted, listed and unaccepted, and nothing is stored before that", async () => {
  const { run, store } = await openWorld();
  assert.equal((await run("doctor --cluster")).code, 1);
  assert.equal((await run("swarm update --cluster-check=false --heartbeat-url none")).code, 0);
  assert.match((await run("swarm update --cluster-check --heartbeat-url ftp://hush")).err, /invalid heartbeat URL: it/);
  assert.match((await run("doctor --cluster --accept no-webhook --accept typo")).err, /risk "typo" not found/);
  assert.match((await run("doctor --accept no-webhook")).err, /need --cluster/);
  assert.deepEqual(store.view().clusterChecks.count(), 0);
  await run(`doctor --cluster --accept ${BASELINE.join(" --accept ")}`);
  assert.deepEqual(await run("doctor --cluster"), {
    code: 0,
    err: "",
    out: "No risks found, apart from 5 accepted.\n",
  });
  assert.match((await run("doctor --cluster --accepted")).out, /^no-webhook +\d{4}-/m);
  await run("doctor --cluster --unaccept no-webhook");
  assert.match((await run("doctor --cluster --unaccept no-webhook")).err, /is not accepted/);
  assert.match((await run("doctor --cluster")).out, /^WARNING +no-webhook.*1 risk found/s);
});

test("at most 200 risks are accepted", async () => {
  const { handlers, hosts, store } = await openWorld();
  const names = Array.from({ length: 200 }, (_, index) => `n${index}`);
  for (const name of names) {
    await addNode(store, name);
    hosts.set(name, "silent");
  }
  await handlers.acceptRisk({ ids: names.map((name) => `unchecked/node/host-${name}`), undo: false }, LOCAL);
  await assert.rejects(handlers.acceptRisk({ ids: ["no-webhook"], undo: false }, LOCAL), /at most 200/);
});
