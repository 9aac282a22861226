// Runs a daemon with the test standing in for systemd, and checks that its notifications are accurate.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { NotifySocket } from "../support/servers/notify-socket.ts";
import { eventually } from "./support/timeouts.ts";
import { runProgram } from "./support/program.ts";

const BIN = fileURLToPath(new URL("../../deploy/bin", import.meta.url));
const WATCHDOG_MS = 2_000;

test("a daemon under systemd reports ready once it responds, pings the watchdog, and reports stopping", async () => {
  const folder = mkdtempSync(join(tmpdir(), "tsswarm-supervised-"));
  const name = `@tsswarm-supervised-${process.pid}`;
  const systemd = new NotifySocket(name);
  const places = [
    "--state-dir",
    join(folder, "state"),
    "--run-dir",
    folder,
    "--cgroup-parent",
    `/tssup-${process.pid}`,
  ];
  const daemon = spawn(join(BIN, "tsswarmd"), places, {
    env: { ...process.env, TSSWARM_CONFIG_FILE: "", NOTIFY_SOCKET: name, WATCHDOG_USEC: String(WATCHDOG_MS * 1_000) },
    stdio: ["ignore", "inherit", "inherit"],
  });
  const ended = new Promise((resolve) => daemon.once("exit", resolve));
  try {
    assert.equal(await eventually(() => systemd.read()), "READY=1\nSTATUS=Not in a cluster");
    const host = { TSSWARM_HOST: `unix://${join(folder, "tsswarmd.sock")}` };
    assert.equal((await runProgram([join(BIN, "tsswarm"), "info"], { env: host })).code, 0);
    assert.equal(await eventually(() => systemd.read()), "WATCHDOG=1\nSTATUS=Not in a cluster");
    daemon.kill("SIGTERM");
    const last = await eventually(() => [systemd.read()].find((said) => said?.startsWith("WATCHDOG=1") === false));
    assert.match(last, /^STOPPING=1\n/);
    assert.equal(await ended, 0);
  } finally {
    daemon.kill("SIGKILL");
    await ended;
    systemd.close();
    rmSync(folder, { recursive: true, force: true });
  }
});
