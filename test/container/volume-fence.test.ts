// The guard of a volume with automatic failover, on the real kernel: nothing makes a writer run without a lease.

import assert from "node:assert/strict";
import { existsSync, readFileSync, rmSync } from "node:fs";
import { test } from "node:test";
import { supervisorPid } from "../../native/supervisor.ts";
import { NEVER, exec } from "./support/engine.ts";
import { DATA, leasedVolume } from "./support/leased-volume.ts";

test("an expired or unreadable deadline freezes the writers and refuses their clients, until a renewal", async (t) => {
  const node = await leasedVolume(t);
  await node.arm();
  const { id } = await node.write();
  for (const text of ["1\n", "", "soon\n"]) {
    await node.expire(text);
    await node.until(() => node.refusing.has(id));
    node.grant();
    await node.untilWritten();
    await node.until(() => !node.refusing.has(id));
  }
});

test("unpause, exec and stop do not let a frozen writer run", async (t) => {
  const node = await leasedVolume(t);
  await node.arm();
  const [paused, other] = [await node.write(), await node.write()];
  assert.match(await exec(other, "sh", "-c", "grep ^0:: /proc/self/cgroup"), /^0 0::(\/|.*\/volume-.*)$/);
  await node.expire();
  const size = node.size();
  assert.equal(other.view().state.status, "paused");
  await paused.pause();
  await assert.rejects(paused.unpause(), /the lease of its volume has expired/);
  assert.match(await exec(other, "true").catch(String), /the lease of its volume has expired/);
  await Promise.all([paused, other].map((container) => container.stop({ graceMs: 300 })));
  assert.deepEqual([node.size(), paused.view().state.exitCode, other.view().state.exitCode], [size, 137, 137]);
});

test("a guard is replaced if its supervisor is killed or its directory removed", async (t) => {
  const node = await leasedVolume(t);
  await node.arm();
  await node.write();
  const dir = node.guardDir();
  for (const fault of [(pid: number) => process.kill(pid, "SIGKILL"), () => rmSync(dir, { recursive: true })]) {
    const before = supervisorPid(dir) ?? assert.fail("no supervisor runs");
    const guard = Number(readFileSync(`/proc/${before}/task/${before}/children`, "utf8"));
    fault(before);
    await node.until(() => !existsSync(`/proc/${guard}/cwd`) && ![undefined, 0, before].includes(supervisorPid(dir)));
    await node.expire();
    node.grant();
    await node.untilWritten();
  }
});

test("the writer of a replaced copy is killed without a thaw, and cannot be unfenced", async (t) => {
  const node = await leasedVolume(t);
  await node.arm();
  const container = await node.write();
  await node.expire();
  const size = node.size();
  Object.assign(node.leader, { isReachable: true, replaced: true });
  const disarmed = node.leases.disarmAll("the lease has run out");
  assert.equal((await container.wait("not-running", NEVER)).exitCode, 137);
  await assert.rejects(node.leases.unfence({ name: "data", force: true }), /not the home of volume data/);
  await node.volumes.copies.retire("data", { lineage: "l", epoch: 2, diverged: true }, NEVER);
  await disarmed;
  assert.deepEqual([node.size(), node.guardDir(), node.fences()], [size, "", []]);
});

test("after a reboot, a writer waits for the leader or for an operator", async (t) => {
  const node = await leasedVolume(t, { isRebooted: true });
  const writing = node.write();
  await node.until(() => node.volumes.writersOf("data").length > 0);
  await node.untilFrozen();
  await assert.rejects(node.leases.unfence({ name: "data", force: false }), /node w2.* then add --force/);
  assert.equal(node.size(), 0);
  await node.leases.unfence({ name: "data", force: true });
  await writing;
  await assert.rejects(node.leases.unfence({ name: "data", force: true }), /is not frozen/);
});

test("a writer outside the fence prevents arming or disarms the lease, and a reader does neither", async (t) => {
  const node = await leasedVolume(t);
  await node.run("exec sleep 600", { container: { mounts: [{ ...DATA, readOnly: true }] } });
  const early = await node.write();
  node.grant();
  assert.match(node.holder().renewal().problem, /the guard cannot freeze/);
  await early.stop({});
  await node.arm();
  node.leader.isReachable = true;
  await node.write(node.ownCgroup);
  assert.deepEqual([node.leader.isArmed, node.guardDir()], [false, ""]);
});

test("only a service can have the option", async (t) => {
  const node = await leasedVolume(t);
  const options = { size: "1G", replicas: "2", "failover-max-loss": "5m" };
  await assert.rejects(node.volumes.create({ name: "new", driver: "", labels: {}, options }, NEVER), /only a service/);
  await assert.rejects(
    node.create("true", { container: { mounts: [{ ...DATA, volumeOptions: options }] } }),
    /only a service/,
  );
});
