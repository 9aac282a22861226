// A standalone daemon with private directories. It stores images and creates no network.

import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BIN_DIR } from "../../../deploy/lab/process.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { run } from "./run.ts";

const READY_WITHIN_MS = 30_000;
const POLL_MS = 20;

export class LoneDaemon {
  readonly #folder: string;
  readonly #daemon: ChildProcess;

  private constructor(folder: string) {
    this.#folder = folder;
    const words = ["--state-dir", join(folder, "state"), "--run-dir", join(folder, "run"), "--log-level", "error"];
    this.#daemon = spawn(join(BIN_DIR, "tsswarmd"), words, {
      stdio: ["ignore", "inherit", "inherit"],
      env: { ...process.env, TSSWARM_CONFIG_FILE: "" },
    });
  }

  /** Runs the body once the daemon responds, and cleans up afterwards. */
  static async with<T>(body: (daemon: LoneDaemon) => Promise<T>, signal: AbortSignal): Promise<T> {
    const daemon = new LoneDaemon(mkdtempSync(join(tmpdir(), "tsswarm-bench-")));
    try {
      const deadlineMs = systemClock.monotonicMs() + READY_WITHIN_MS;
      while (!existsSync(daemon.#socket)) {
        if (systemClock.monotonicMs() > deadlineMs) throw new Error("tsswarmd did not start");
        await systemClock.sleep(POLL_MS, signal);
      }
      return await body(daemon);
    } finally {
      const ended = new Promise((resolve) => daemon.#daemon.once("exit", resolve));
      if (daemon.#daemon.kill("SIGTERM")) await ended;
      rmSync(daemon.#folder, { recursive: true, force: true });
    }
  }

  get pid(): number {
    if (this.#daemon.pid === undefined) throw new Error("tsswarmd did not start");
    return this.#daemon.pid;
  }

  /** Runs `tsswarm` and returns the elapsed milliseconds. Throws with its output if it fails. */
  run(words: readonly string[], signal: AbortSignal): Promise<number> {
    const env = { ...process.env, TSSWARM_HOST: `unix://${this.#socket}` };
    return run([join(BIN_DIR, "tsswarm"), ...words], { env }, signal);
  }

  get #socket(): string {
    return join(this.#folder, "run", "tsswarmd.sock");
  }
}
