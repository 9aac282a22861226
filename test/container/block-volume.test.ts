// A volume on a block device is mounted only while its task runs: real containers, and ext4 on a loop device.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import type { ContainerVolumes } from "../../agent/container/deps.ts";
import type { Controller } from "../../agent/exec/executor.ts";
import { LocalVolumes } from "../../agent/volume/local.ts";
import { openCgroups } from "../../native/index.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { diskErrorCode } from "../../proto/base/disk.ts";
import { silentLogger } from "../../proto/base/log.ts";
import { systemRandom } from "../../proto/base/random.ts";
import { Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { newId } from "../../proto/model/ids.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { makeTask } from "../support/fixtures/tasks.ts";
import { makeExecutor } from "./support/executor.ts";
import { bound } from "./support/harness.ts";
import { makeTestBed } from "./support/tiny-root.ts";

const bed = makeTestBed();
const image = { id: "sha256:db", config: {}, layers: [bed.layer] };
const dir = join(bed.base, "volumes");
const volumes = new LocalVolumes({ dir, clock: systemClock, random: systemRandom, logger: silentLogger });
await volumes.open();
const executor = makeExecutor(bed, { image, volumes });

execFileSync("mkfs.ext4", ["-q", join(bed.base, "disk"), "8M"]);
const device = execFileSync("losetup", ["--find", "--show", join(bed.base, "disk")], { encoding: "utf8" }).trim();
const options = { type: "ext4", device };
const DATA = Mount.create({ type: Mount_Type.VOLUME, source: "db", target: "/data", volumeOptions: options });

after(async () => {
  await executor.sweep(new Set(), bound());
  await openCgroups().removeTree(bed.cgroupParent, bound());
  execFileSync("losetup", ["--detach", device]);
  bed.remove();
});

/** Checks every mount namespace at once: the kernel refuses an exclusive open of a mounted device. */
function isMounted(): boolean {
  try {
    closeSync(openSync(device, constants.O_RDONLY | constants.O_EXCL));
    return false;
  } catch (error) {
    if (diskErrorCode(error) === "EBUSY") return true;
    throw error;
  }
}

function taskOf(script: string, mount: Mount = DATA): NormalizedTask {
  const made = makeTask("t", { image: "db" });
  const container = { ...made.spec.container, command: ["/bin/sh", "-c", script], stopGraceMs: 100, mounts: [mount] };
  return { ...made, id: newId(systemRandom), spec: { ...made.spec, container } };
}

async function prepared(task: NormalizedTask, by = executor): Promise<Controller> {
  const controller = await by.controller(task, bound());
  await controller.prepare(bound());
  return controller;
}

test("the device is mounted only while a task runs, not while its replacement waits", async () => {
  const first = await prepared(taskOf("sleep 100"));
  assert.equal(isMounted(), false);
  assert.equal(executor.imagesInUse().get(image.id), 1);
  await first.start(bound());
  assert.equal(isMounted(), true);
  const second = await prepared(taskOf("test -d /data/lost+found"));
  await first.shutdown(bound());
  assert.equal(isMounted(), false);
  await second.start(bound());
  await second.wait(bound());
  assert.deepEqual([second.status().container?.exitCode, isMounted()], [0, false]);
  assert.equal(executor.imagesInUse().size, 0);
});

test("a volume created on the node is handled the same way, also if the daemon restarts before the start", async () => {
  await volumes.create({ name: "by-hand", driver: "", labels: {}, options }, bound());
  const task = taskOf("test -d /data/lost+found", { ...DATA, source: "by-hand", volumeOptions: {} });
  (await prepared(task)).close();
  assert.equal(isMounted(), false);
  const again = await makeExecutor(bed, { image, volumes }).controller(task, bound());
  await again.start(bound());
  await again.wait(bound());
  assert.deepEqual([again.status().container?.exitCode, isMounted()], [0, false]);
});

test("a container that binds a directory above the volume does not keep the device mounted", async () => {
  const database = await prepared(taskOf("sleep 100"));
  await database.start(bound());
  const monitor = await prepared(
    taskOf("sleep 100", Mount.create({ source: dir, target: "/host", type: Mount_Type.BIND })),
  );
  await monitor.start(bound());
  await database.shutdown(bound());
  assert.equal(isMounted(), false);
  await monitor.shutdown(bound());
});

test("two tasks that end at once leave the device unmounted", async () => {
  const uses = [{ name: "db", target: "/data", driver: "", labels: {}, options, image: undefined }];
  for (const containerId of ["a", "b"]) await volumes.hold({ containerId, task: containerId, uses }, bound());
  await Promise.all([volumes.release("a", bound()), volumes.release("b", bound())]);
  assert.equal(isMounted(), false);
});

test("a task has not ended until an unmount that failed has succeeded", async () => {
  let failures = 2;
  const flaky: ContainerVolumes = {
    driverOf: (name) => volumes.driverOf(name),
    optionsOf: (name) => volumes.optionsOf(name),
    hold: (request, signal) => volumes.hold(request, signal),
    release: (id, signal) => (failures-- > 0 ? Promise.reject(new Error("no memory")) : volumes.release(id, signal)),
    forget: (id, signal) => volumes.forget(id, signal),
    reconcile: (ids, signal) => volumes.reconcile(ids, signal),
  };
  const controller = await prepared(taskOf("exit 3"), makeExecutor(bed, { image, volumes: flaky }));
  await controller.start(bound());
  await controller.wait(bound());
  assert.deepEqual([controller.status().container?.exitCode, isMounted()], [3, false]);
});
