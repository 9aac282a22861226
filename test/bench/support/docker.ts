// Runs Debian's dockerd on a private socket as the benchmarks' peer. It has no network unless it runs containers, in
// which case its bridge is in a private network namespace.

import { type ChildProcess, spawn } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openCgroups } from "../../../native/index.ts";
import { systemClock } from "../../../proto/base/clock.ts";
import { toolEnvironment, toolPath } from "../../support/registry/tools.ts";
import { run } from "./run.ts";

const READY_WITHIN_MS = 30_000;
const POLL_MS = 50;
const CGROUP_PARENT = `/tsswarm-bench-docker-${process.pid}`;
/**
 * /run is private too, because the shims put their sockets there and dockerd would use any containerd it finds there.
 */
const APART = ["unshare", "--net", "--mount", "sh", "-c", 'mount -t tmpfs run /run && exec "$@"', "sh"];

export class Docker {
  readonly #folder: string;
  readonly #daemon: ChildProcess;

  private constructor(folder: string, runsContainers: boolean) {
    this.#folder = folder;
    const flags = {
      "data-root": join(folder, "data"),
      "exec-root": join(folder, "exec"),
      pidfile: join(folder, "pid"),
      host: this.#host,
      "log-level": "error",
      ...(runsContainers
        ? { "cgroup-parent": CGROUP_PARENT, "exec-opt": "native.cgroupdriver=cgroupfs" }
        : { bridge: "none" }),
      iptables: "false",
      "ip-forward": "false",
      "ip-masq": "false",
    };
    const words = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const [program, ...before] = [...(runsContainers ? APART : []), toolPath("dockerd")];
    this.#daemon = spawn(program, [...before, ...words], { env: toolEnvironment(), stdio: "ignore" });
  }

  /** Runs the body once dockerd responds, and cleans up afterwards. */
  static async with<T>(
    body: (docker: Docker) => Promise<T>,
    signal: AbortSignal,
    { runsContainers = false }: { readonly runsContainers?: boolean } = {},
  ): Promise<T> {
    const docker = new Docker(mkdtempSync(join(tmpdir(), "tsswarm-bench-docker-")), runsContainers);
    try {
      const deadlineMs = systemClock.monotonicMs() + READY_WITHIN_MS;
      while (!existsSync(docker.socket)) {
        if (systemClock.monotonicMs() > deadlineMs) throw new Error("dockerd did not start");
        await systemClock.sleep(POLL_MS, signal);
      }
      await docker.run(["version"], signal);
      return await body(docker);
    } finally {
      const ended = new Promise((resolve) => docker.#daemon.once("exit", resolve));
      if (docker.#daemon.kill("SIGTERM")) await ended;
      await openCgroups().removeTree(CGROUP_PARENT, AbortSignal.timeout(READY_WITHIN_MS));
      rmSync(docker.#folder, { recursive: true, force: true });
    }
  }

  /** Runs `docker` and returns the elapsed milliseconds. Throws with its output if it fails. */
  run(words: readonly string[], signal: AbortSignal): Promise<number> {
    return run([toolPath("docker"), ...words], { env: { ...toolEnvironment(), DOCKER_HOST: this.#host } }, signal);
  }

  get pid(): number {
    return this.#daemon.pid ?? 0;
  }

  get socket(): string {
    return join(this.#folder, "sock");
  }

  get #host(): string {
    return `unix://${this.socket}`;
  }
}
