// The kernel-level options of `docker run` as seen inside real containers, plus stats and top. The containers never
// write to the host.

import assert from "node:assert/strict";
import { existsSync, readFileSync, readlinkSync } from "node:fs";
import { test } from "node:test";
import { Scripts } from "./support/scripts.ts";
import { openTestLab } from "./support/test-lab.ts";

const scripts = new Scripts(await openTestLab({ name: "kernel", workers: 0 }));
const { api } = scripts;
const MIB = 2 ** 20;

const namespaces = (names: string): string => `for name in ${names}; do readlink /proc/self/ns/$name; done`;

test("shares the host's namespaces", async () => {
  const host = { PidMode: "host", IpcMode: "host", UTSMode: "host", CgroupnsMode: "host" };
  const own = ["pid", "ipc", "cgroup"].map((name) => readlinkSync(`/proc/self/ns/${name}`));
  assert.equal(await scripts.run(`${namespaces("pid ipc cgroup")}; hostname`, host), [...own, "m1"].join("\n"));
});

test("shares another container's namespaces, hostname and shared memory", async () => {
  const first = await scripts.idle({ IpcMode: "shareable", ShmSize: MIB }, { Hostname: "one", Domainname: "test" });
  assert.match(
    await scripts.exec(
      first,
      "echo hello > /dev/shm/note; cat /proc/sys/kernel/domainname; grep /dev/shm /proc/mounts",
    ),
    /^test\n.*size=1024k/,
  );
  const other = `container:${first}`;
  const second = await scripts.idle({ PidMode: other, IpcMode: other, NetworkMode: other });
  const look = `${namespaces("pid ipc net")}; hostname; cat /dev/shm/note /etc/hosts`;
  assert.equal(await scripts.exec(second, look), await scripts.exec(first, look));
  await api.ok(`POST /containers/${first}/kill`);
  assert.partialDeepStrictEqual(await api.ok(`POST /containers/${second}/wait`), { StatusCode: 137 });
});

test("a private IPC namespace cannot be joined, and that is the default", async () => {
  const join = async (host: object): Promise<string> =>
    scripts.run("echo joined", { IpcMode: `container:${await scripts.idle(host)}` });
  await assert.rejects(join({ IpcMode: "private" }), /400 .*non-shareable IPC/);
  await assert.rejects(join({}), /400 .*non-shareable IPC/);
  assert.equal(await join({ IpcMode: "shareable" }), "joined");
});

test("API 1.52 changes responses only for clients that were written for it", async () => {
  const id = await scripts.idle({});
  const events = `events?since=1&until=${Date.now() / 1_000}`;
  const text = async (path: string, headers = {}): Promise<string> =>
    (await api.call(`GET /${path}`, undefined, headers)).text;
  const removed = {
    [`containers/${id}/json`]: /"HairpinMode"/,
    "images/tsswarm/demo:1/json": /"Parent"/,
    [events]: /"status"/,
    info: /"KernelMemoryTCP"/,
  };
  for (const [path, field] of Object.entries(removed)) {
    assert.match(await text(path), field);
    assert.match(await text(`v1.52/${path}`, { "User-Agent": "docker-sdk-python/7.1.0" }), field);
    assert.doesNotMatch(await text(`v1.52/${path}`), field);
  }
  const added = {
    "containers/json": /"Health":\{"Status":"none"/,
    "system/df": /"ImageUsage":\{"ActiveCount":1,/,
    "networks/bridge": /"Status":\{"IPAM"/,
  };
  for (const [path, field] of Object.entries(added)) {
    assert.doesNotMatch(await text(path), field);
    assert.match(await text(`v1.52/${path}`), field);
  }
  const Accept = "application/x-ndjson;q=0.5, application/json-seq";
  assert.ok((await text(`v1.52/${events}`, { Accept })).startsWith("\u001E{"));
});

test("a privileged container has every capability and device, and nothing is hidden from it", async () => {
  const look =
    "grep CapBnd /proc/self/status; grep -c ' /proc/' /proc/mounts; grep -c ' /sys sysfs rw' /proc/mounts; ls /dev/kmsg";
  const [all] = /^CapBnd.*/m.exec(readFileSync("/proc/self/status", "utf8")) ?? [];
  assert.equal(await scripts.run(look, { Privileged: true }), `${all}\n0\n1\n/dev/kmsg`);
});

test("devices exist and open only with the granted permissions", async () => {
  const device = { PathOnHost: "/dev/kmsg", PathInContainer: "/dev/given", CgroupPermissions: "r" };
  const run = (host: object): Promise<string> =>
    scripts.run("true < /dev/given && echo opened", { CapAdd: ["SYSLOG"], ...host });
  assert.equal(await run({ Devices: [device] }), "opened");
  const Devices = [{ ...device, CgroupPermissions: "m" }];
  assert.match(await run({ Devices }), /not permitted/);
  assert.equal(await run({ Devices, DeviceCgroupRules: ["c 1:* r"] }), "opened");
  await assert.rejects(run({ Devices: [{ ...device, PathOnHost: "/dev/none" }] }), /no such file or directory/);
});

test("applies a custom seccomp profile and tmpfs options", async () => {
  const syscalls = [
    { names: ["mkdir", "mkdirat"], action: "SCMP_ACT_ERRNO", errnoRet: 28, includes: { minKernel: "4.8" } },
    { name: "write", action: "SCMP_ACT_KILL", excludes: { caps: ["CAP_CHOWN"] } },
  ];
  const SecurityOpt = [`seccomp=${JSON.stringify({ defaultAction: "SCMP_ACT_ALLOW", syscalls })}`];
  const said = await scripts.run("grep ' /t ' /proc/mounts; mkdir /x", {
    SecurityOpt,
    Tmpfs: { "/t": "exec,size=1m,uid=5" },
  });
  assert.match(said, /rw,nosuid,nodev,relatime,size=1024k,uid=5.*No space left/s);
  await assert.rejects(scripts.run("true", { SecurityOpt: ["seccomp={}"] }), /defaultAction must be one of/);
});

test("updates the limits of a running container, and stats and top report on it", async () => {
  const id = await scripts.idle({
    NetworkMode: "bridge",
    Memory: 32 * MIB,
    PidsLimit: 20,
    CpusetCpus: "0",
    CpuQuota: 20_000,
  });
  await api.ok(`POST /containers/${id}/update`, {
    Memory: 96 * MIB,
    MemorySwap: 96 * MIB,
    PidsLimit: -1,
    CpuQuota: 70_000,
  });
  assert.match(await api.refusal(`POST /containers/${id}/update`, { CpusetCpus: "8000" }), /CPUs are not available/);
  const quota = existsSync("/sys/fs/cgroup/cgroup.controllers") ? "cpu.max" : "cpu*/cpu.cfs_quota_us";
  assert.match(
    await scripts.exec(id, `grep Cpus_allowed_list /proc/1/status; cat /sys/fs/cgroup/${quota}`),
    /\t0\n70000/,
  );
  assert.match(await api.refusal(`POST /containers/${id}/update`, { NanoCpus: 1e9 }), /^409 /);
  await api.ok(`POST /containers/${id}/update`, { CpuQuota: -1 });
  assert.partialDeepStrictEqual(await api.ok(`GET /containers/${id}/json`), {
    HostConfig: { PidsLimit: -1, CpuQuota: -1 },
  });
  const stats = await api.ok<{ pids_stats: object; cpu_stats: { cpu_usage: { total_usage: number } } }>(
    `GET /containers/${id}/stats?stream=0&one-shot=1`,
  );
  assert.partialDeepStrictEqual(stats, { id, memory_stats: { limit: 96 * MIB }, networks: { eth0: { rx_errors: 0 } } });
  assert.deepEqual(Object.keys(stats.pids_stats), ["current"]);
  assert.ok(stats.cpu_stats.cpu_usage.total_usage > 0);
  const { Processes } = await api.ok<{ Processes: string[][] }>(`GET /containers/${id}/top`);
  assert.match(Processes.join("\n"), /^root,\d+,\d+,\d+,[\w:]+,\?,00:00:00,sleep 1000$/);
  await api.ok(`POST /containers/${id}/kill`);
  assert.match(await api.refusal(`GET /containers/${id}/top`), /^409 .* is not running/);
  assert.partialDeepStrictEqual(await api.ok(`GET /containers/${id}/stats?stream=0`), { read: "0001-01-01T00:00:00Z" });
});
