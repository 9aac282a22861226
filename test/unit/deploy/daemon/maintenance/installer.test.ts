// The real upgrade script with small archives. The tests run it in place of systemd.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, after, before, describe, test } from "node:test";
import { installedPackage } from "../../../../../deploy/daemon/maintenance/installer-package.ts";
import { Installer } from "../../../../../deploy/daemon/maintenance/installer.ts";
import { eventually } from "../../../../cluster/support/timeouts.ts";

const scratch = mkdtempSync(join(tmpdir(), "tsswarm-installer-"));
after(() => rmSync(scratch, { recursive: true, force: true }));
const STAND_INS = {
  systemctl: `case "$*" in
    show*) cat "$HOST/invocation" ;;
    "restart tsswarmd.service") touch "$HOST/restarted" ;;
    "start tsswarmd.service") ! rm "$HOST/crash" ;;
  esac 2> /dev/null`,
  sleep: "exec /bin/sleep 0.05",
  sync: "",
};
for (const [name, script] of Object.entries(STAND_INS))
  writeFileSync(join(scratch, name), `#!/bin/sh\n${script}\n`, { mode: 0o755 });

/** Starts an upgrade. `next` and `previous` are the commands of the packages' install.sh. */
async function upgrade(t: TestContext, { next = "", previous = "", timeoutMs = 60_000 } = {}) {
  const dir = mkdtempSync(join(scratch, "it's a host "));
  const path = (name: string): string => join(dir, name);
  for (const name of ["top", "state"]) mkdirSync(path(name));
  writeFileSync(path("history"), "");
  for (const [name, commands] of Object.entries({ next, previous })) {
    writeFileSync(path("top/install.sh"), `set -e; cd "$HOST"; printf '${name} ' >> history\n${commands}\n`);
    execFileSync("tar", ["-czf", name, "top"], { cwd: dir });
  }
  const installer = new Installer({ stateDir: path("state"), unitDir: path("state"), programs: path("programs") });
  const installation = { id: "u1", format: "archive", next: path("next"), previous: path("previous"), timeoutMs };
  await installer.start(installation);
  const status = async (): Promise<string> => Object.values((await installer.status()) ?? {}).join(" ");
  return {
    installer,
    installation,
    path,
    status,
    history: () => readFileSync(path("history"), "utf8").trim(),
    until: (wanted: RegExp) =>
      eventually(
        async () => wanted.test(await status()) || undefined,
        () => `${wanted}`,
      ),
    run: () => {
      const env = { ...process.env, HOST: dir };
      const script = spawn("sh", [path("state/installer/run.sh")], { env, stdio: "ignore" });
      t.after(() => script.kill());
      return { script, exited: once(script, "exit") };
    },
  };
}

describe("the installer", { concurrency: true }, () => {
  // Other test files share this process.
  const { PATH = "" } = process.env;
  before(() => void (process.env["PATH"] = `${scratch}:${PATH}`));
  after(() => void (process.env["PATH"] = PATH));

  test("confirms only a complete installation, and leaves nothing when it is finished", async (t) => {
    const { installer, installation, history, path, run, until } = await upgrade(t);
    assert.equal(await installer.confirm(), false);
    const { exited } = run();
    await until(/installed/);
    await installer.start(installation);
    await assert.rejects(installer.start({ ...installation, id: "u2" }), /u1 is not finished/);
    await assert.rejects(installer.finish(), /neither confirmed nor rolled back/);
    assert.equal(await installer.confirm(), true);
    await installer.finish();
    assert.deepEqual(await exited, [0, null]);
    assert.equal(history(), "next");
    assert.deepEqual(readdirSync(path("state")), []);
  });

  for (const [name, options, reason] of [
    ["without a confirmation", { timeoutMs: 2000 }, /not confirmed within 2 seconds|timed out/],
    ["if the installation fails", { next: "echo disk full; false" }, /the installation failed: disk full$/],
    ["if the installation hangs", { next: "/bin/sleep 999", timeoutMs: 2000 }, /timed out after 2 seconds/],
    ["if the daemon crashes", { next: "touch crash" }, /the daemon failed to start/],
  ] as const)
    test(`goes back once ${name}`, async (t) => {
      const { installer, history, run, status } = await upgrade(t, options);
      await run().exited;
      assert.equal(await installer.confirm(), false);
      await run().exited;
      assert.match(await status(), /^u1 rolled-back /);
      assert.match(await status(), reason);
      assert.equal(history(), "next previous");
    });

  for (const isConfirmed of [false, true])
    test(`goes back after an interruption${isConfirmed ? " only on order, once confirmed" : ""}`, async (t) => {
      const { installer, history, run, status, until } = await upgrade(t);
      const first = run();
      await until(/installed/);
      if (isConfirmed) await installer.confirm();
      first.script.kill("SIGKILL");
      await first.exited;
      const { exited } = run();
      if (isConfirmed) await installer.rollBack("w2 failed");
      await exited;
      assert.equal(await status(), `u1 rolled-back ${isConfirmed ? "w2 failed" : "the installation was interrupted"}`);
      assert.equal(history(), "next previous");
    });

  test("installs nothing if the rollback is ordered first", async (t) => {
    const { installer, history, run, status } = await upgrade(t);
    await installer.rollBack("canceled");
    await run().exited;
    assert.deepEqual([await status(), history()], ["u1 rolled-back canceled", ""]);
  });

  test("retries a rollback, and says why", async (t) => {
    const previous = '[ "$TSSWARM_ALLOW_DOWNGRADE" = 1 ]; echo no space; test -e space';
    const { path, run, until } = await upgrade(t, { next: "false", previous });
    run();
    await until(/rolling-back the installation failed; the rollback failed and will be retried: no space$/);
    writeFileSync(path("space"), "");
    await until(/rolled-back the installation failed$/);
  });

  for (const restarts of [false, true])
    test(`restarts the daemon ${restarts ? "only once" : "if the package does not"}`, async (t) => {
      const { path, run, until } = await upgrade(t, { next: restarts ? "echo 2 > invocation" : "" });
      writeFileSync(path("invocation"), "1");
      run();
      await until(/installed/);
      assert.equal(existsSync(path("restarted")), !restarts);
    });
});

test("an archive is told from a clone", async () => {
  assert.equal(await installedPackage(), undefined);
  writeFileSync(join(scratch, "package-version"), "0.5.0-7\n");
  writeFileSync(join(scratch, "installed-files"), "");
  assert.partialDeepStrictEqual(await installedPackage(scratch), { format: "archive", version: "0.5.0-7" });
});
