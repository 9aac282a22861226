// Tests cgroups without a kernel: layout detection from mountinfo, and both drivers on directories that mimic cgroupfs.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { usageV1 } from "../../../../native/cgroup/usage.ts";
import { openCgroups, parseCgroupMounts } from "../../../../native/cgroup/cgroup.ts";
import { defaultPidsLimit } from "../../../../native/cgroup/default-pids.ts";
import { missingLimits } from "../../../../native/cgroup/missing-limits.ts";
import type { CgroupLayout } from "../../../../native/cgroup/types.ts";
import { weightOfShares } from "../../../../native/cgroup/v2-limits.ts";
import type { SpecDeviceRule } from "../../../../native/container/runtime-spec.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

function line(point: string, type: string, options: string): string {
  return `30 24 0:26 / ${point} rw,relatime shared:9 - ${type} ${type} rw,${options}\n`;
}

test("a host with v1 controllers and an empty v2 hierarchy is hybrid", () => {
  const layout = parseCgroupMounts(
    line("/sys/fs/cgroup/cpu,cpuacct", "cgroup", "cpu,cpuacct") +
      line("/sys/fs/cgroup/memory", "cgroup", "memory") +
      line("/sys/fs/cgroup/systemd", "cgroup", "xattr,name=systemd") +
      line("/sys/fs/cgroup/unified", "cgroup2", "nsdelegate") +
      line("/other/memory", "cgroup", "memory"),
  );
  assert.equal(layout.version, "hybrid");
  assert.deepEqual(Object.fromEntries(layout.v1), {
    cpu: "/sys/fs/cgroup/cpu,cpuacct",
    cpuacct: "/sys/fs/cgroup/cpu,cpuacct",
    memory: "/sys/fs/cgroup/memory",
    "name=systemd": "/sys/fs/cgroup/systemd",
  });
  assert.equal(layout.v2, "/sys/fs/cgroup/unified");
});

test("other cgroup mounts do not matter on a host with cgroup2 on /sys/fs/cgroup", () => {
  const root = line("/sys/fs/cgroup", "cgroup2", "nsdelegate");
  const strays = [
    line("/sys/fs/cgroup/net_cls", "cgroup", "net_cls"),
    line("/opt/devices", "cgroup", "devices"),
    line("/sys/fs/cgroup/systemd", "cgroup", "name=systemd"),
    line("/run/other/cgroupv2", "cgroup2", "nsdelegate"),
  ];
  for (const mounts of strays.flatMap((stray) => [root + stray, stray + root]))
    assert.deepEqual(parseCgroupMounts(mounts), { version: "v2", v1: new Map(), v2: "/sys/fs/cgroup" }, mounts);
  const hidden = root + line("/sys/fs/cgroup", "tmpfs", "mode=755") + line("/sys/fs/cgroup/pids", "cgroup", "pids");
  assert.equal(parseCgroupMounts(hidden).version, "hybrid");
});

test("detects a host with only v1 or only v2, and reports one with neither", () => {
  assert.equal(parseCgroupMounts(line("/sys/fs/cgroup", "cgroup2", "nsdelegate")).version, "v2");
  assert.equal(parseCgroupMounts(line("/a\\040b/pids", "cgroup", "pids")).version, "v1");
  assert.equal(parseCgroupMounts(line("/a\\040b/pids", "cgroup", "pids")).v1.get("pids"), "/a b/pids");
  assert.throws(
    () => parseCgroupMounts(line("/proc", "proc", "")),
    (error) => isSwarmError(error, "FailedPrecondition") && error.message.includes("mount -t cgroup2"),
  );
});

test("cpu shares convert to weights, preserving the default, minimum and maximum", () => {
  const cases: readonly (readonly [number, number])[] = [
    [2, 1],
    [512, 59],
    [1024, 100],
    [262_144, 10_000],
  ];
  for (const [shares, weight] of cases) assert.equal(weightOfShares(shares), weight);
});

interface FakeV2 {
  readonly layout: CgroupLayout;
  read(path: string): string;
  /** Creates a cgroup directory with the files that the kernel would provide. */
  group(path: string, files?: Readonly<Record<string, string>>): void;
}

function fakeV2(t: TestContext, controllers = "cpu io memory pids cpuset"): FakeV2 {
  const root = mkdtempSync(join(tmpdir(), "tsswarm-cgroup-"));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  const group: FakeV2["group"] = (path, files = {}) => {
    mkdirSync(join(root, path), { recursive: true });
    const all = { "cgroup.controllers": controllers, "cgroup.subtree_control": "", "cgroup.procs": "", ...files };
    for (const [name, text] of Object.entries(all)) writeFileSync(join(root, path, name), text);
  };
  group("/");
  return {
    layout: { version: "v2", v1: new Map(), v2: root },
    read: (path) => readFileSync(join(root, path), "utf8"),
    group,
  };
}

const LEAF_FILES = {
  "cpu.weight": "100",
  "cpu.max": "max 100000",
  "memory.low": "0",
  "memory.max": "max",
  "memory.swap.max": "max",
  "memory.events": "oom_kill 0",
  "pids.max": "max",
  "cpuset.cpus": "",
  "cgroup.events": "populated 1\nfrozen 0",
  "cgroup.freeze": "0",
};

test("writes v2 limits in the kernel's format, with swap counted separately", (t) => {
  const fake = fakeV2(t);
  const rules: (readonly SpecDeviceRule[])[] = [];
  const driver = openCgroups({
    layout: fake.layout,
    deviceFilter: (dir, given) => {
      assert.equal(dir, join(fake.layout.v2 ?? "", "/tsswarm/a"));
      rules.push(given);
    },
  });
  fake.group("/tsswarm/a", LEAF_FILES);
  const cgroup = driver.find("/tsswarm/a");
  assert.ok(cgroup !== undefined);
  cgroup.update({
    cpu: { shares: 512, quota: 50_000, period: 100_000, cpus: "0-1" },
    memory: { limit: 64 * 2 ** 20, swap: 128 * 2 ** 20, reservation: 2 ** 20 },
    pids: { limit: 20 },
    devices: [{ allow: false }],
  });
  const expected: Readonly<Record<string, string>> = {
    "cpu.weight": "59",
    "cpu.max": "50000 100000",
    "cpuset.cpus": "0-1",
    "memory.max": "67108864",
    "memory.swap.max": "67108864",
    "memory.low": "1048576",
    "pids.max": "20",
  };
  for (const [file, value] of Object.entries(expected)) {
    assert.ok(fake.read(`/tsswarm/a/${file}`).startsWith(value), `${file} is ${fake.read(`/tsswarm/a/${file}`)}`);
  }
  assert.deepEqual(rules, [[{ allow: false }]]);
  assert.deepEqual(cgroup.joinPaths, []);
  assert.equal(cgroup.oom?.kind, "v2");
});

test("creates a v2 group with its parents, which delegate their controllers", (t) => {
  const fake = fakeV2(t);
  fake.group("/tsswarm");
  const driver = openCgroups({ layout: fake.layout });
  const cgroup = driver.create("/tsswarm/b", {});
  assert.equal(cgroup.v2Dir, join(fake.layout.v2 ?? "", "/tsswarm/b"));
  for (const dir of ["", "/tsswarm"])
    assert.match(fake.read(`${dir}/cgroup.subtree_control`), /^\+(cpu|io|memory|pids)/);
  assert.throws(
    () => driver.create("/tsswarm/b", {}),
    (error) => isSwarmError(error, "AlreadyExists"),
  );
  assert.deepEqual(driver.children("/tsswarm"), ["b"]);
});

test("rejects a limit whose controller is missing, and leaves nothing behind", (t) => {
  const fake = fakeV2(t, "cpu memory");
  const driver = openCgroups({ layout: fake.layout });
  assert.throws(
    () => driver.create("/tsswarm/c", { pids: { limit: 16 } }),
    (error) => isSwarmError(error, "FailedPrecondition") && error.message.includes("controller pids"),
  );
  assert.equal(driver.find("/tsswarm/c"), undefined);
  assert.deepEqual(missingLimits(fake.layout, false), ["cpuset", "pids"]);
});

test("the default process limit leaves most of the host's threads and IDs free", (t) => {
  const limit = (controllers: string, pidMax: number, threadsMax: number): number => {
    const fake = fakeV2(t, controllers);
    fake.group("/kernel", { pid_max: String(pidMax), "threads-max": String(threadsMax) });
    return defaultPidsLimit(fake.layout, `${fake.layout.v2}/kernel`);
  };
  assert.equal(limit("pids", 4_194_304, 15_000), 6_000);
  assert.equal(limit("pids", 32_768, 500_000), 13_107);
  assert.equal(limit("pids", 4_194_304, 500_000), 200_000);
  assert.equal(limit("cpu", 32_768, 15_000), 0);
});

test("without the memory controller, applies the other limits and reports that memory is not limited", (t) => {
  const fake = fakeV2(t, "cpu pids");
  const driver = openCgroups({ layout: fake.layout });
  const memory = { limit: 2 ** 26 };
  assert.deepEqual(missingLimits(fake.layout, true), ["memory", "cpuset"]);
  const group = driver.create("/c", { memory });
  fake.group("/c", { "pids.max": "" });
  group.update({ memory, pids: { limit: 16 } });
  assert.equal(fake.read("/c/pids.max"), "16");
});

test("swap limits are missing if the host has swap space and no accounting for it", (t) => {
  const fake = fakeV2(t);
  fake.group("/system.slice", { "memory.max": "max" });
  const root = fake.layout.v2 ?? "";
  const v1 = new Map(["memory", "cpu", "cpuset", "pids"].map((controller) => [controller, root]));
  const layouts: readonly CgroupLayout[] = [fake.layout, { version: "v1", v1, v2: undefined }];
  for (const layout of layouts)
    assert.deepEqual([missingLimits(layout, true), missingLimits(layout, false)], [["swap"], []]);
  fake.group("/system.slice", { "memory.swap.max": "max" });
  fake.group("/", { "memory.memsw.limit_in_bytes": "0" });
  for (const layout of layouts) assert.deepEqual(missingLimits(layout, true), []);
});

test("removes a v2 group if a limit cannot be applied", (t) => {
  const fake = fakeV2(t);
  fake.group("/tsswarm");
  const driver = openCgroups({ layout: fake.layout });
  // A directory created here has no pids.max, as if the kernel had rejected it.
  assert.throws(
    () => driver.create("/tsswarm/d", { pids: { limit: 5 } }),
    (error) => isSwarmError(error, "FailedPrecondition") && error.message.includes("pids.max"),
  );
  assert.equal(driver.find("/tsswarm/d"), undefined);
});

test("reads usage from the v2 files", (t) => {
  const fake = fakeV2(t);
  fake.group("/tsswarm/e", {
    "memory.current": "5000",
    "memory.stat": "anon 1\ninactive_file 2000\nactive_file 1",
    "memory.max": "max",
    "cpu.stat": "usage_usec 1234\nuser_usec 1",
    "pids.current": "3",
    "io.stat": "7:0 \n8:16 rbytes=10 wbytes=20 rios=1 wios=2 dbytes=0 dios=0",
  });
  const driver = openCgroups({ layout: fake.layout });
  assert.deepEqual(driver.find("/tsswarm/e")?.usage(), {
    cpu: {
      totalNs: 1_234_000,
      userNs: 1000,
      kernelNs: 0,
      perCpuNs: [],
      periods: 0,
      throttledPeriods: 0,
      throttledNs: 0,
    },
    memory: {
      usedBytes: 5000,
      peakBytes: 0,
      limitBytes: 0,
      failures: 0,
      details: { anon: 1, inactive_file: 2000, active_file: 1 },
    },
    disks: [{ major: 8, minor: 16, readBytes: 10, writtenBytes: 20, reads: 1, writes: 2 }],
    pids: { current: 3, limit: 0 },
  });
});

test("reads disk I/O from the v1 files", (t) => {
  const fake = fakeV2(t);
  fake.group("/disks", {
    "blkio.throttle.io_service_bytes_recursive": "8:16 Read 10\n8:16 Write 20\n8:16 Total 30\nTotal 30",
    "blkio.throttle.io_serviced_recursive": "8:16 Read 1\n8:16 Write 2\nTotal 3",
  });
  const { disks } = usageV1(new Map([["blkio", `${fake.layout.v2}/disks`]]));
  assert.deepEqual(disks, [{ major: 8, minor: 16, readBytes: 10, writtenBytes: 20, reads: 1, writes: 2 }]);
});

test("thaws a group that does not freeze in time, and reports the failure", async (t) => {
  const fake = fakeV2(t);
  fake.group("/tsswarm/f", LEAF_FILES);
  const clock = new ManualClock();
  const cgroup = openCgroups({ layout: fake.layout, clock }).find("/tsswarm/f");
  assert.ok(cgroup !== undefined);
  const frozen = cgroup.freeze(AbortSignal.timeout(60_000));
  const failed = assert.rejects(frozen, (error) => isSwarmError(error, "DeadlineExceeded"));
  assert.equal(fake.read("/tsswarm/f/cgroup.freeze"), "1");
  for (let round = 0; round < 40; round += 1) await clock.advance(500);
  await failed;
  assert.equal(fake.read("/tsswarm/f/cgroup.freeze"), "0");
  assert.equal(clock.pending, 0);
});

test("freezing resolves as soon as the kernel reports it, and stops when it is aborted", async (t) => {
  const fake = fakeV2(t);
  fake.group("/tsswarm/g", { ...LEAF_FILES, "cgroup.events": "populated 1\nfrozen 1" });
  const clock = new ManualClock();
  const driver = openCgroups({ layout: fake.layout, clock });
  await driver.find("/tsswarm/g")?.freeze(new AbortController().signal);
  fake.group("/tsswarm/h", LEAF_FILES);
  const stop = new AbortController();
  const waiting = driver.find("/tsswarm/h")?.freeze(stop.signal);
  stop.abort(new Error("given up"));
  await assert.rejects(async () => waiting, /given up/);
  assert.equal(fake.read("/tsswarm/h/cgroup.freeze"), "0");
});

test("rejects paths that escape the hierarchy or resolve to its root", (t) => {
  const driver = openCgroups({ layout: fakeV2(t).layout });
  for (const path of ["/", "", "tsswarm", "/tsswarm/..", "/a//b", "/a/", "/./a", "/a\0b"]) {
    assert.throws(
      () => driver.find(path),
      (error) => isSwarmError(error, "InvalidArgument"),
      path,
    );
  }
});
