// Tests how a node follows upgrade and reboot orders across daemon restarts. The test plays the installer's script.

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { mkdtempSync, existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { type TestContext, test } from "node:test";
import { raiseStateLevel } from "../../../../deploy/daemon/host/state-level.ts";
import { Host, type HostOptions } from "../../../../deploy/daemon/maintenance/host.ts";
import type { InstallerStatus } from "../../../../deploy/daemon/maintenance/installer.ts";
import { PackageStore } from "../../../../deploy/daemon/maintenance/packages.ts";
import { hostSystemd } from "../../../../deploy/daemon/maintenance/systemd.ts";
import { checkHostReport } from "../../../../manager/mechanisms/dispatcher/check-host.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { Group } from "../../../../proto/base/task-group.ts";
import type { ReportHostRequest } from "../../../../proto/gen/dispatcher.ts";
import {
  HostOrder,
  HostOrder_Action as Action,
  HostReport,
  HostReport_Progress as Progress,
  type PackageImage,
} from "../../../../proto/gen/maintenance.ts";
import { LEVEL } from "../../../../proto/model/levels.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { untilPasses } from "../../../support/time/until-passes.ts";

function image(version: string): PackageImage {
  return { info: { format: "deb", architecture: "amd64", version }, imageId: version, sha256: hash("sha256", version) };
}

const NEW = { installed: image("2").info };

class TestHost {
  readonly dir = mkdtempSync(`${tmpdir()}/host-`);
  readonly clock = new ManualClock();
  readonly calls: string[] = [];
  phase: InstallerStatus["phase"] | undefined;
  reports: HostReport[] = [];
  host = this.#create({});
  #daemon: Group | undefined;

  constructor(t: TestContext) {
    t.after(async () => {
      await this.#stop();
      rmSync(this.dir, { recursive: true });
    });
  }

  async restart(options: Partial<HostOptions> = {}): Promise<this> {
    await this.#stop();
    this.host = this.#create(options);
    this.reports = [];
    this.#daemon = new Group(new AbortController().signal);
    const reportHost = ({ report }: ReportHostRequest) =>
      Promise.resolve({ count: this.reports.push(checkHostReport(report)) });
    this.#daemon.spawn((signal) => this.host.run(signal));
    this.#daemon.spawn((signal) => this.host.report({ reportHost }, "session", signal));
    return this;
  }

  /** Returns the reported error. */
  async expect(action: Action, progress: Progress, fields: Partial<HostOrder> = {}): Promise<string> {
    const order = { maintenanceId: "u1", next: image("2"), previous: image("1"), bootId: "first", action, ...fields };
    this.host.take(HostOrder.create(order));
    await this.until(() =>
      assert.partialDeepStrictEqual(this.reports.at(-1), { progress, maintenanceId: order.maintenanceId }),
    );
    return this.reports.at(-1)?.error ?? "";
  }

  until(check: () => void): Promise<void> {
    return untilPasses(() => this.clock.advance(10_000).then(check));
  }

  async install(): Promise<this> {
    await this.restart();
    await this.expect(Action.PREPARE, Progress.PREPARED);
    await this.expect(Action.INSTALL, Progress.RESTARTING);
    await this.restart(NEW);
    await this.expect(Action.INSTALL, Progress.RESTARTING);
    this.phase = "installed";
    await this.expect(Action.INSTALL, Progress.VERIFIED);
    return this;
  }

  untilKeeps(version: string): Promise<void> {
    const name = `tsswarm_${version}_amd64.deb`;
    return this.until(() => assert.deepEqual(readdirSync(`${this.dir}/packages`), [name, `${name}.sha256`]));
  }

  async #stop(): Promise<void> {
    this.#daemon?.stop();
    await this.#daemon?.join();
  }

  #create(options: Partial<HostOptions>): Host {
    const { clock, dir } = this;
    const enter = (call: string, phase?: InstallerStatus["phase"]) => () => {
      this.calls.push(call);
      this.phase = phase;
      return Promise.resolve();
    };
    const fetchImage = (id: string): Promise<string> => {
      writeFileSync(`${dir}/package`, id);
      return Promise.resolve(dir);
    };
    return new Host({
      clock,
      logger: silentLogger,
      stateDir: dir,
      bootId: "first",
      installed: image("1").info,
      needsReboot: () => Promise.resolve(existsSync(`${dir}/reboot-required`)),
      needsUnlock: () => Promise.resolve(false),
      verify: () => Promise.resolve(void this.calls.push("verify")),
      checkPulls: () => Promise.resolve(void this.calls.push("pulls")),
      systemd: { runsDaemon: () => Promise.resolve(true), reboot: enter("reboot") },
      packages: new PackageStore({ dir: `${dir}/packages`, programs: dir, fetchImage, removeImages: async () => {} }),
      installer: {
        status: () => Promise.resolve(this.phase && { id: "u1", phase: this.phase, error: "cause" }),
        start: enter("install", "installing"),
        confirm: () => enter("confirm", "confirmed")().then(() => true),
        rollBack: enter("roll back", "rolling-back"),
        finish: enter("finish"),
      },
      ...options,
    });
  }
}

test("holds the state's level until the upgrade is finished, and then ignores its orders", async (t) => {
  const node = await new TestHost(t).install();
  await node.expect(Action.CONFIRM, Progress.CONFIRMED);
  await (await node.restart(NEW)).expect(Action.CONFIRM, Progress.CONFIRMED);
  await raiseStateLevel(node.dir, LEVEL);
  await assert.rejects(raiseStateLevel(node.dir, LEVEL + 1), /--finish/);
  await node.expect(Action.FINISH, Progress.FINISHED);
  await raiseStateLevel(node.dir, LEVEL + 1);
  for (const stale of [Action.PREPARE, Action.INSTALL, Action.ROLL_BACK])
    await (await node.restart(NEW)).expect(stale, Progress.FINISHED);
  assert.deepEqual(node.calls, ["install", "verify", "pulls", "confirm", "finish"]);
  await node.untilKeeps("2");
});

test("a node that went back by itself does not install again", async (t) => {
  const node = await new TestHost(t).install();
  node.phase = "rolled-back";
  assert.match(await node.expect(Action.CONFIRM, Progress.FAILED), /runs 2 instead of 1/);
  for (let start = 0; start < 2; start++)
    assert.equal(await (await node.restart()).expect(Action.INSTALL, Progress.ROLLED_BACK), "cause");
  assert.deepEqual(node.calls, ["install", "verify", "pulls", "finish"]);
  await node.expect(Action.PREPARE, Progress.PREPARED, { maintenanceId: "u2", previous: undefined });
});

test("without its order, only a confirmed node keeps the new package", async (t) => {
  const [confirmed, trial] = await Promise.all([new TestHost(t).install(), new TestHost(t).install()]);
  await confirmed.expect(Action.CONFIRM, Progress.CONFIRMED);
  for (const { host } of [confirmed, trial]) host.take(undefined);
  await confirmed.untilKeeps("2");
  await trial.until(() => assert.equal(trial.phase, "rolling-back"));
  (await trial.restart()).host.take(undefined);
  trial.phase = "rolled-back";
  await trial.untilKeeps("1");
});

test("installs nothing without both packages intact", async (t) => {
  for (const [fields, error] of [
    [{ next: { ...image("2"), imageId: "damaged" } }, /2 does not match its checksum/],
    [{ previous: { ...image("1"), imageId: "damaged" } }, /1 does not match its checksum/],
    [{ previous: image("0") }, /no package of 1 to return to/],
  ] as const) {
    const node = await new TestHost(t).restart();
    assert.match(await node.expect(Action.PREPARE, Progress.FAILED, fields), error);
    await (await node.restart()).expect(Action.INSTALL, Progress.FAILED);
    await node.expect(Action.ROLL_BACK, Progress.ROLLED_BACK);
    assert.deepEqual(node.calls, ["finish"]);
  }
});

test("a stored package that was damaged is requested again", async (t) => {
  const node = await new TestHost(t).restart();
  await node.expect(Action.PREPARE, Progress.PREPARED);
  writeFileSync(`${node.dir}/packages/tsswarm_1_amd64.deb`, "damaged");
  const error = await node.expect(Action.PREPARE, Progress.FAILED, { maintenanceId: "u2", previous: undefined });
  assert.match(error, /pass it with --previous/);
  assert.equal(node.reports.at(-1)?.hasPackage, false);
});

test("reboots once, and verifies the new boot", async (t) => {
  const node = new TestHost(t);
  for (let start = 0; start < 2; start++) await (await node.restart()).expect(Action.REBOOT, Progress.RESTARTING);
  await (await node.restart({ bootId: "second" })).expect(Action.REBOOT, Progress.VERIFIED);
  assert.deepEqual(node.calls, ["reboot", "verify"]);
});

test("a daemon that is not the host's enabled service neither reboots nor upgrades it", async (t) => {
  const node = new TestHost(t);
  const env = { PATH: node.dir, INVOCATION_ID: "inherited" };
  for (const shown of ["MainPID=70\nUnitFileState=enabled", "MainPID=7\nUnitFileState=disabled"]) {
    writeFileSync(`${node.dir}/systemctl`, `#!/bin/sh\necho '${shown}'\n`, { mode: 0o755 });
    const systemd = { ...hostSystemd({ env, pid: 7 }), reboot: () => Promise.resolve(void node.calls.push("reboot")) };
    for (const action of [Action.PREPARE, Action.REBOOT])
      assert.match(await (await node.restart({ systemd })).expect(action, Progress.FAILED), /systemd does not run/);
  }
  assert.deepEqual(node.calls, []);
});

test("reports only changes", async (t) => {
  const node = await new TestHost(t).restart();
  await node.clock.advance(60_000);
  writeFileSync(`${node.dir}/reboot-required`, "");
  await node.until(() =>
    assert.deepEqual(
      node.reports.map((each) => each.rebootRequired),
      [false, true],
    ),
  );
});

test("the leader limits a report", () => {
  assert.equal(checkHostReport(HostReport.create({ error: "x".repeat(5_000) })).error.length, 1_000);
  assert.throws(() => checkHostReport(HostReport.create({ installed: { version: "1\n" } })), /invalid host report/);
});
