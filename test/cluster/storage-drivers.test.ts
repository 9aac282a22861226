// A cluster whose nodes have three storage drivers: overlay2 on m1, btrfs with a default size limit on w1, and vfs on
// ZFS on w2. A fourth daemon runs in a container. The tests build on each other in order.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { formCluster } from "../../deploy/lab/cluster.ts";
import { labDir, labNodePaths, saveLab } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { startNodes } from "../../deploy/lab/up-down.ts";
import { openTestLab } from "./support/test-lab.ts";
import { eventually } from "./support/timeouts.ts";
import { mountZfs } from "./support/zfs-fuse.ts";

const DEMO = "tsswarm/demo:1";
const NODES = ["m1", "w1", "w2"];
/** Prints how many MiB of 100 fit. */
const FILL =
  "rm -f /big; dd if=/dev/zero of=/big bs=1M count=100 conv=fsync 2>/dev/null; echo $(($(stat -c %s /big) >> 20))";

delete process.env["TSSWARM_TEST_STORAGE_DRIVER"];
let stopZfs: (() => Promise<void>) | undefined;
const lab = await openTestLab({
  name: "store",
  workers: 2,
  up: async (plan, signal) => {
    await saveLab(plan);
    const disk = join(labDir(plan.name), "btrfs");
    execFileSync("truncate", ["-s", "2G", disk]);
    execFileSync("mkfs.btrfs", ["-q", disk]);
    execFileSync("mount", ["--mkdir", "-o", "loop,nobarrier", disk, labNodePaths(plan.name, "w1").stateDir]);
    stopZfs = await mountZfs(labNodePaths(plan.name, "w2").stateDir);
    await startNodes({ ...plan, daemonFlags: { w1: ["--storage-driver=btrfs", "--storage-opt=size=60m"] } }, signal);
    await formCluster(plan, signal);
  },
});
after(() => stopZfs?.());

/** Runs a CLI command, which is split at spaces, with further arguments. */
async function on(node: string, line: string, ...rest: readonly string[]): Promise<string> {
  const { code, stderr, stdout } = await lab.tsswarm(node, [...line.split(" "), ...rest]);
  assert.equal(code, 0, `${node}: ${line}: ${stdout}${stderr}`);
  return stdout.trim();
}

const onAll = (line: string): Promise<string[]> => Promise.all(NODES.map((node) => on(node, line)));
const taskOn = (node: string): Promise<string> => on(node, "ps -q --filter name=web");

function assertFilled(output: string, limitMiB: number): void {
  assert.ok(Number(output) > limitMiB - 10 && Number(output) <= limitMiB, `${output} MiB fit in ${limitMiB}`);
}

test("each node reports its driver and the reason", async () => {
  assert.deepEqual(await onAll("info -f {{.Driver}}"), ["overlay2", "btrfs", "vfs"]);
  assert.match(await on("w1", "info -f {{.DriverStatus}}"), /btrfs.*--storage-driver.*60MiB/);
  assert.match(await on("w2", "info"), /Storage Driver:\s+vfs\n[^]*Reason:\s+overlay2 does not work here/);
});

test("an image with a layer built on each driver runs on all of them", async () => {
  await on("w2", "image load --demo");
  const archive = join(lab.scratch, "image.tar");
  const context = join(lab.scratch, "context");
  mkdirSync(context);
  for (const [node, next, from, script] of [
    ["w2", "w1", DEMO, "mkdir -p /d/dir && touch /d/a /d/b /d/dir/old && chown 7:8 /d/dir && rm /bin/vi"],
    ["w1", "m1", "app", "rm /d/a /d/dir/old && echo hi > /d/dir/new && chmod 4750 /d/dir/new"],
    ["m1", undefined, "app", "rm /d/b && ln -s dir /d/link"],
  ] as const) {
    writeFileSync(join(context, "Dockerfile"), `FROM ${from}\nRUN ${script}\n`);
    await on(node, "build -q -t app", context);
    if (next === undefined) break;
    await on(node, "save app -o", archive);
    await on(next, "load -i", archive);
  }
  await lab.create("web", "--mode=global", "--stop-grace-period=0s", "app");
  await lab.untilRunning("web", 3);
  for (const node of NODES) {
    const script = "test ! -e /bin/vi && stat -c '%n %a %u:%g' /d/* /d/dir/*";
    const files = await on(node, `exec ${await taskOn(node)} sh -c`, script);
    assert.equal(files, "/d/dir 755 7:8\n/d/link 777 0:0\n/d/dir/new 4750 0:0", node);
  }
  assert.equal(await on("w2", "inspect -f {{.Driver}},{{.GraphDriver.Name}}", await taskOn("w2")), "vfs,vfs");
});

test("disk usage counts what a task wrote, and on vfs also its copy of the image", async () => {
  for (const node of NODES) {
    const task = await taskOn(node);
    await on(node, `exec ${task} dd if=/dev/zero of=/big bs=1000000 count=5`);
    assert.equal(await on(node, `container inspect --size -f {{.SizeRw}} ${task}`), "5000000", node);
    assert.match(
      await on(node, "system df"),
      node === "w2" ? /Containers .* [6-9][.\d]* ?MB/ : /Containers .* 5(\.0\d*)? ?MB/,
    );
  }
});

test("a size limit is rejected where it cannot be enforced", async () => {
  const { stderr } = await lab.tsswarm("w2", ["create", "--name=limited", "--storage-opt=size=1g", "app"]);
  assert.match(stderr, /size needs the btrfs storage driver, or overlay2 on XFS .*this node has vfs on fuse/);
  assert.equal(await on("w2", "ps -aq --filter name=limited"), "");
});

test("on btrfs, tasks and containers get the default limit or their own, and keep it", async () => {
  assertFilled(await on("w1", `exec ${await taskOn("w1")} sh -c`, FILL), 60);
  assert.equal(await on("w1", "run --rm --storage-opt size=0 app sh -c", FILL), "100");
  assertFilled(await on("w1", "run --name own --storage-opt size=30m app sh -c", FILL), 30);
  await on("w1", "create --name usual app sh -c", FILL);
  await lab.kill("w1");
  // It starts without its flags.
  await lab.start("w1");
  assert.equal(await on("w1", "inspect -f {{.Driver}},{{.HostConfig.StorageOpt.size}} own"), "btrfs,30m");
  assertFilled(await on("w1", "start -a own"), 30);
  assertFilled(await on("w1", "start -a usual"), 60);
});

test("a drained and emptied node switches its driver, and leaves no subvolume", async () => {
  const { stateDir } = labNodePaths(lab.lab.name, "w1");
  await on("m1", "node update --availability drain w1");
  await eventually(async () => (await taskOn("w1")) === "" || undefined);
  await on("w1", "rm -f", ...(await on("w1", "ps -aq")).split("\n"));
  await on("w1", "image rm -f", ...new Set((await on("w1", "images -aq")).split("\n")));
  await on("w1", "builder prune -af");
  await lab.stop("w1");
  assert.equal(execFileSync("btrfs", ["subvolume", "list", stateDir], { encoding: "utf8" }), "");
  lab.adopt({ ...lab.lab, daemonFlags: { w1: ["--storage-driver=overlay2"] } });
  await lab.start("w1");
  await on("m1", "node update --availability active w1");
  await lab.untilRunning("web", 3);
  assert.equal(await on("w1", "inspect -f {{.Driver}}", await taskOn("w1")), "overlay2");
});

test("a node keeps its driver and images when it leaves the cluster", async () => {
  await on("w2", "swarm leave");
  await lab.stop("w2");
  await lab.start("w2");
  assert.equal(await on("w2", `run --rm -v doc:/usr/share/doc ${DEMO} ls /usr/share/doc`), "copyright");
});

test("a daemon in a container picks vfs and runs a service with limits", async () => {
  const binds = [join(BIN_DIR, "../.."), "/lib", ...(process.arch === "x64" ? ["/lib64"] : [])];
  const flags = binds.map((dir) => `--volume=${dir}:${dir}:ro`);
  await on("m1", "run -d --name inner --privileged --init", ...flags, "app", `${BIN_DIR}/tsswarmd`);
  const inner = (line: string): Promise<string> => on("m1", `exec inner ${BIN_DIR}/tsswarm ${line}`);
  await eventually(async () => {
    const { stderr } = await lab.tsswarm("m1", ["logs", "inner"]);
    assert.doesNotMatch(stderr, /^tsswarmd?: /m);
    return /\bready\b/.test(stderr) || undefined;
  });
  assert.match(
    await inner("info"),
    /Storage Driver:\s+vfs\n[^]*overlay2 does not work here \(the file system is overlayfs/,
  );
  await inner("swarm init --encrypt-data-path=false");
  await inner("image load --demo");
  await inner(`service create --name site --limit-memory 64m -p 8080:80 ${DEMO}`);
  assert.notEqual(await on("m1", "exec inner wget -qO- http://127.0.0.1:8080"), "");
  await on("m1", "rm -f inner");
});
