// Calls every RPC and every route on a follower's cluster port with every role, and with no, an expired and a removed
// credential. The lists below are what the roles are meant to have, so a change of the permission tables must be
// repeated here. A call that deployers may make also needs a request in support/effects/requests.ts.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { ROUTES } from "../../deploy/daemon/http/routes.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { RestoreTestSpec } from "../../proto/gen/backup-specs.ts";
import { SteerUpdateRequest_Action } from "../../proto/gen/control.ts";
import { StackSpec } from "../../proto/gen/stacks.ts";
import { stackMessages } from "../../proto/rpc/stack-messages.ts";
import { type TestUser, createTestUser } from "../support/manager/users.ts";
import { ADMIN, BANK, createOwners, mounting, specOf } from "./support/effects/owners.ts";
import { REQUESTS } from "./support/effects/requests.ts";
import { walkEffects } from "./support/effects/walk.ts";
import { startLabRegistry } from "./support/lab-registry.ts";
import { openTestLab } from "./support/test-lab.ts";
import { bound, eventually } from "./support/timeouts.ts";
import { RPCS, relayClusterPort, userClient } from "./support/user-client.ts";

const words = (text: string): string[] => text.split(/,\s+/);

const VIEWER = words(`version, info, openPast, readPast, diffPast, getCluster, getCurrentUser,
  getQuotaUse, listNodes, getNode,
  listVolumeOperations, listOperations, getOperation,
  listClusterVolumes, listNetworks, getNetwork, listServices, getService, listRevisions, listReleases, watchDeployment, listTasks,
  getTask, listBackupStates, listBackupSummaries, listRoutes, getRouteCa, why, stats, listFiles, getFile, watch, createDashboardLink,
  listAlerts, listTrash, checkImages, getTunnel, GET /_ping, HEAD /_ping, GET /version, GET /info, GET /events,
  GET /networks, GET /networks/, GET /networks/{ref}, GET /secrets, GET /secrets/{ref}, GET /configs,
  GET /configs/{ref}, GET /swarm, GET /nodes, GET /nodes/{ref}, GET /services, GET /services/{ref}, GET /tasks,
  GET /tasks/{ref}, POST /tsswarm/rpc`);
const DEPLOYER = words(`createNetwork, removeNetwork, createService, updateService, removeService, steerUpdate,
  runService, watchRun, getStackImages, planDataRollback,
  setRouteMaintenance,  planService, deployStack, removeStack, cancelDeployment, createFile, updateFile, setFile, removeFile, logs, capsules,
  listStackVolumes, removeStackVolume, listVolumes, inspectVolume, removeVolume, listBackupDestinations,
  maintainBackupDestination, GET /volumes, GET /volumes/{ref}, DELETE /volumes/{ref},
  postponeExpiry, getStackVersions, exportRelease, dismissBackupAlerts, listDirectoryVolumes, compareDirectory, replaceVolume,
  getStackVariables, setStackVariables, setStackProtection,
  restoreTrash, startBackup, listBackups, listVolumeHistory, restoreVolumeAt,
  restoreVolume, restoreVolumes, cancelVolumeRestore, watchBackup,
  startRestoreTest, cancelRestoreTest, cancelVolumeOperation, cancelOperation,
  exec, portForward, copyFiles, storeFiles, replicateFiles, sendImage, resolveImage, POST /networks/create, DELETE /networks/{ref}, POST /secrets/create,
  POST /secrets/{ref}/update, DELETE /secrets/{ref}, POST /configs/create, POST /configs/{ref}/update,
  DELETE /configs/{ref}, POST /services/create, POST /services/{ref}/update, DELETE /services/{ref},
  GET /services/{ref}/logs, GET /tasks/{ref}/logs, listImages, inspectImage, tagImage, removeImage, pushImage,
  imageHistory, GET /images/{ref}/history,
  checkLogin, GET /images/json, GET /images/{ref}/json, POST /images/{ref}/tag, DELETE /images/{ref},
  POST /images/{ref}/push, POST /auth, GET /distribution/{ref}/json, POST /build, POST /grpc, POST /session`);

/** The node serves little after a shutdown, so that call is last. */
const CALLS = [...Object.keys(ROUTES), ...RPCS.filter((name) => name !== "shutdown"), "shutdown"];
/** Sends nothing until something changes. */
const QUIET = "watch";

const lab = await openTestLab({ name: "perms", managers: 2, workers: 0 });
const port = await relayClusterPort(lab, "m2");
const users = {
  viewer: await createTestUser(lab.control, { name: "vera", role: "viewer" }),
  deployer: await createTestUser(lab.control, { name: "ci", role: "deployer", stacks: ["shop"] }),
  admin: await createTestUser(lab.control, { name: "ada", role: "admin" }),
  removed: await createTestUser(lab.control, { name: "gone", role: "admin" }),
  expired: await createTestUser(lab.control, { name: "old", role: "admin", lifetimeMs: 1_000 }),
};

function clientOf(t: TestContext, user: TestUser | undefined) {
  const client = userClient(port, user?.file.tls ?? { ca: users.admin.identity.caPem });
  t.after(() => client.close());
  return client;
}

/** Returns the calls whose answer does not match. */
async function walk(t: TestContext, user: TestUser | undefined, rejection: RegExp): Promise<string[]> {
  const client = clientOf(t, user);
  const others: string[] = [];
  for (const name of CALLS) {
    const answer = await client.call(name, AbortSignal.timeout(name === QUIET ? 2_000 : 30_000));
    if (rejection.test(answer)) continue;
    assert.doesNotMatch(answer, /^(Unauthenticated|ResourceExhausted)|was lost/, name);
    others.push(name);
  }
  return others.sort();
}

/** A response to HEAD has no message. The lookups of `docker inspect` are denied as not found. */
const ROLE_DENIAL =
  /^(PermissionDenied|NotFound): (user \w+ \(\w+\) may not run `.+`: it requires the .* role; use `.+` instead|403|Forbidden)/;

test("without a credential, every call is rejected", async (t) => {
  assert.deepEqual(await walk(t, undefined, /^Unauthenticated/), []);
});

test("with an expired credential, every call is rejected", async (t) => {
  await setTimeout(Math.max(0, (users.expired.user.credentials[0]?.expiresAtMs ?? 0) - Date.now()));
  assert.match(await clientOf(t, users.expired).call("version"), /the credential of user old has expired/);
  assert.deepEqual(await walk(t, users.expired, /^Unauthenticated/), []);
});

test("a removed user's stream ends, and every call is rejected on old and new connections", async (t) => {
  const client = clientOf(t, users.removed);
  assert.equal(await client.call("version"), "ok");
  assert.equal(await client.call("GET /version"), "ok");
  await lab.run("user", "rm", "gone");
  // There are more calls than a user may have in progress.
  for (const names of [["GET /version", ...RPCS.slice(0, 100)], RPCS.slice(100)])
    for (const answer of await Promise.all(names.map((name) => client.call(name))))
      assert.match(answer, /^(Unauthenticated|Unavailable: the connection .*was lost)/);
  assert.deepEqual(await walk(t, users.removed, /^Unauthenticated/), []);
});

test("a viewer may make only the calls that read", async (t) => {
  assert.deepEqual(await walk(t, users.viewer, ROLE_DENIAL), VIEWER.toSorted());
});

test("a deployer may also make the calls that deploy", async (t) => {
  assert.deepEqual(await walk(t, users.deployer, ROLE_DENIAL), [...VIEWER, ...DEPLOYER].sort());
});

test("the other manager shows the denials, with the manager that took each call", async () => {
  const format = "{{.Node}} {{.User}} {{.Action}} {{.Target}}";
  const lines = (await lab.run("audit", "--filter", "user=vera", "--format", format)).split("\n");
  assert.ok(lines.includes("m2 vera denied POST /containers/create"), lines.join("\n"));
  assert.equal(await lab.run("--node", "m1", "audit", "--filter", "user=vera", "--format", format), "");
});

test("the CLI's denial names the command that was run, and an alternative that works", async () => {
  const as = ({ file }: TestUser, line: string) =>
    lab.on("m1", ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", `${BIN_DIR}/tsswarm`, ...line.split(" ")], {
      env: { TSSWARM_CONTEXT_DATA: JSON.stringify(file) },
    });
  for (const [user, line, command] of [
    [users.viewer, "volume ls -q", "volume ls"],
    [users.viewer, "network rm ingress", "network rm"],
    [users.deployer, "system prune -f", "system prune"],
  ] as const) {
    const { code, stderr } = await as(user, line);
    const [, named, alternative = ""] = /may not run `(.+)`: .* use `tsswarm (.+)` instead/.exec(stderr) ?? [];
    assert.deepEqual([code, named], [1, command], stderr);
    if (!/[A-Z]/.test(alternative)) assert.equal((await as(user, alternative)).code, 0, alternative);
  }
});

test("no request of a deployer, accepted or rejected, changes an object of another owner", async (t) => {
  assert.deepEqual(Object.keys(REQUESTS).sort(), DEPLOYER.toSorted());
  const registry = await startLabRegistry(lab);
  t.after(() => registry.close());
  await lab.run(
    "user",
    "update",
    "--allow-add",
    "host=*.a.test",
    "--allow-add",
    `build=${registry.host}/shop-app`,
    "ci",
  );
  await createOwners(lab);
  const client = clientOf(t, users.deployer);
  assert.equal((await walkEffects({ lab, client, calls: CALLS, registry: registry.host })).join("\n"), "");
});

test("a deployer cannot pause or cancel another owner's work in progress", async (t) => {
  const [deployer, admin] = [clientOf(t, users.deployer), clientOf(t, users.admin)];
  const update = { monitorMs: 3_600_000 };
  const services = [{ spec: specOf(BANK, "web", { ...mounting(BANK), env: ["A=1"] }, { update }) }];
  const check = { volume: `${ADMIN.name}_data`, spec: RestoreTestSpec.create({ command: ["sleep", "1d"] }) };
  const deploy = stackMessages(StackSpec.fromPartial({ name: BANK.name, services }), {});
  assert.equal(await admin.complete("deployStack", deploy), "ok");
  assert.equal(await admin.complete("startRestoreTest", check), "ok");
  const stop = async (call: string, request: object): Promise<void> => {
    assert.match(
      await deployer.complete(call, request),
      call === "steerUpdate" ? /^NotFound/ : /^PermissionDenied/,
      call,
    );
    // The admin's success shows that the work was still in progress.
    assert.equal(await admin.complete(call, request), "ok", call);
  };
  await stop("cancelRestoreTest", { ref: check.volume });
  await stop("cancelDeployment", { stack: BANK.name });
  await lab.run("service", "update", "-d", "--update-monitor", "1h", "--force", `${ADMIN.name}_web`);
  await eventually(
    async () => (await lab.control.getService({ ref: `${ADMIN.name}_web` }, { signal: bound() })).updateStatus,
  );
  await stop("steerUpdate", { ref: `${ADMIN.name}_web`, action: SteerUpdateRequest_Action.PAUSE });
});

test("an admin may make every call", async (t) => {
  assert.deepEqual(await walk(t, users.admin, ROLE_DENIAL), CALLS.toSorted());
});
