// Walks every call that deletes. A new call, or a new deletion in the code of volumes, fails until it is listed here.

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { LOCAL_PERMISSIONS } from "../../../../../deploy/daemon/access/local-permissions.ts";
import { ROUTE_PERMISSIONS } from "../../../../../deploy/daemon/access/route-permissions.ts";
import { VOLUME_ROUTES } from "../../../../../deploy/daemon/http/volumes.ts";
import { RemoveVolumeRequest_Scope as Scope } from "../../../../../proto/gen/local.ts";
import { CONTROL_PERMISSIONS } from "../../../../../proto/model/users/control-permissions.ts";
import { CALL, TrashNode, signal } from "./support/node.ts";

const DELETES = /^DELETE |remove|delete|prune|purge|forget|leave|replace|restore|recover|discard|wipe|reset|maintain/i;

/** Each destroys the file "old" in the node's volume "data". */
type Exercise = (node: TrashNode) => Promise<unknown>;

const docker =
  (route: "DELETE /volumes/{ref}" | "POST /volumes/prune"): Exercise =>
  async ({ local }) =>
    VOLUME_ROUTES[route]?.(
      { ...CALL, ref: "data", version: 41, query: { filters: () => [] } } as never,
      { local } as never,
    );
const removeJob: Exercise = (node) => node.job({ volume: "data", work: { $case: "remove", value: {} } });
/** Every restore of a plain volume ends with this job. */
const activateJob: Exercise = async (node) => {
  await node.volumes.staging.staged("new", { name: "data", labels: {}, options: {} });
  await node.volumes.staging.complete("new");
  const value = { stagedId: "new", lineage: "other", epoch: 1, overwrite: true };
  await node.job({ volume: "data", work: { $case: "activate", value } });
};
/** It removes tasks, and so their anonymous volumes, which anonymous.test.ts covers. Named volumes stay. */
const TASKS = "removes tasks";
const NO_DATA = "deletes no data of a volume";
const FILES = "moves a secret or config to the trash, which test/unit/manager/lifecycle/secrets/trash.test.ts covers";
const BACKUPS = "deletes backups, which have their own trash";

const CALLS: Readonly<Record<string, readonly Exercise[] | string>> = {
  removeVolume: [Scope.ONLY_COPY, Scope.THIS_NODE, Scope.DOCKER_API].map(
    (scope) => (node) => node.local.removeVolume({ name: "data", scope }, CALL),
  ),
  pruneVolumes: [(node) => Array.fromAsync(node.local.pruneVolumes({ all: true, filters: [] }, CALL))],
  "DELETE /volumes/{ref}": [docker("DELETE /volumes/{ref}")],
  "POST /volumes/prune": [docker("POST /volumes/prune")],
  removeStackVolume: [removeJob],
  removeStack: [removeJob],
  replaceVolume: [activateJob],
  restoreVolume: [activateJob],
  restoreVolumes: [activateJob],
  restoreVolumeAt: [activateJob],
  restoreTrash: [activateJob],
  recoverCluster: [activateJob],
  resumeRecovery: [activateJob],
  removeVolumeSnapshot: "needs btrfs, so test/volumes/trash-sized.test.ts covers it",
  purgeTrash: "deletes for good, and only for an admin",
  maintainBackupDestination: BACKUPS,
  removeBackupDestination: "leaves the backups in the repository",
  ...Object.fromEntries(
    ["removeService", "DELETE /services/{ref}", "swarmLeave", "POST /swarm/leave", "applyRestore"].map((call) => [
      call,
      TASKS,
    ]),
  ),
  ...Object.fromEntries(["removeFile", "DELETE /secrets/{ref}", "DELETE /configs/{ref}"].map((call) => [call, FILES])),
  "DELETE /containers/{ref}": "removes a standalone container's anonymous volumes, by the rule of removeVolume",
  "POST /containers/prune": "removes no volumes",
  ...Object.fromEntries(
    [
      ...["forgetVolume", "removeNode", "DELETE /nodes/{ref}", "getRestore", "getRecovery", "restoreCluster"],
      ...["cancelVolumeRestore", "startRestoreTest", "cancelRestoreTest", "scheduleRestoreTest"],
      ...["removeImage", "pruneImages", "DELETE /images/{ref}", "POST /images/prune", "POST /build/prune"],
      ...["removeNetwork", "pruneNetworks", "DELETE /networks/{ref}", "POST /networks/prune", "DELETE /plugins/{ref}"],
      ...["removeUser", "removeWebhook", "removeRegistryLogin"],
    ].map((call) => [call, NO_DATA]),
  ),
};

test("every call that deletes is listed, and only an admin can purge", () => {
  const calls = Object.keys({ ...CONTROL_PERMISSIONS, ...LOCAL_PERMISSIONS, ...ROUTE_PERMISSIONS });
  assert.deepEqual(calls.filter((call) => DELETES.test(call)).sort(), Object.keys(CALLS).sort());
  assert.equal(CONTROL_PERMISSIONS.purgeTrash[0], "admin");
});

test("each call that removes or overwrites a volume leaves its data restorable, also after a restart", async (t) => {
  const exercises = new Map(
    Object.entries(CALLS).flatMap(([call, all]) => (typeof all === "string" ? [] : all.map((each) => [each, call]))),
  );
  for (const [exercise, call] of exercises) {
    const node = await TrashNode.start(t);
    await node.fill("data", "old");
    await exercise(node);
    await node.restart();
    assert.match(node.trash().join(), /^data (removed|replaced) old$/, call);
    await node.volumes.remove("data", signal).catch(() => undefined);
    await (
      await node.stage(node.newest(), "data")
    )();
    assert.deepEqual([node.read("data"), node.trash()], ["old", []], call);
  }
});

/** The files that delete trees or subvolumes, with how often they do, and why that loses no data. */
const DELETIONS: Readonly<Record<string, readonly [number, string]>> = {
  "catalog.ts": [5, "owns the decision, and deletes what is exempt, damaged or was never created"],
  "trash/trash.ts": [2, "purges, and entries whose snapshot has been restored"],
  "trash/anonymous.ts": [1, "the purge of an entry that was merged"],
  "trash/files.ts": [1, "links to the files of an entry that could not be merged"],
  "trash/replaced.ts": [1, "an entry that could not be added"],
  "removals.ts": [3, "the records of removals"],
  "staging.ts": [1, "staged copies, whose source still exists"],
  "record.ts": [1, "a volume that could not be created"],
  "users.ts": [1, "a corrupt record of a container"],
  "refill.ts": [1, "an image's unpacked files"],
  "merge.ts": [1, "an earlier image's files, in a staged copy"],
  "sent/journal.ts": [2, "a reverted change, and displaced files after the trash has them"],
  "sent/steps.ts": [2, "files that the journal has saved"],
  "backup/room.ts": [1, "a staged copy"],
  "restic/workspace.ts": [1, "restic's scratch files"],
  "rsync/docker-copies.ts": [2, "copies for a migration, whose source still exists"],
  "rsync/mirror.ts": [1, "manifests"],
  "rsync/reflinks.ts": [1, "a probe"],
  "rsync/snapshot.ts": [1, "a copy for a backup"],
};

test("nothing else deletes a directory of a volume", () => {
  const root = join(import.meta.dirname, "../../../../../agent/volume");
  const deletion =
    /(?<!function |async )\b(?:discard\((?!\))|removeLargeTree\(|removeTree\(|removeAt\(|rm\([^;]*recursive)/g;
  // The subvolumes in btrfs/ are inside one volume's directory.
  const files = readdirSync(root, { recursive: true, encoding: "utf8" }).filter((name) =>
    /^(?!btrfs\/).*\.ts$/.test(name),
  );
  const found = files.map((name) => [name, readFileSync(join(root, name), "utf8").match(deletion)?.length ?? 0]);
  assert.deepEqual(
    Object.fromEntries(found.filter(([, count]) => count !== 0)),
    Object.fromEntries(Object.entries(DELETIONS).map(([name, [count]]) => [name, count])),
  );
});
