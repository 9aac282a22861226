// The host of one lab node: its own installation and boot ID, and a stand-in for systemd that runs in the test's process.

import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { type Server, createServer } from "node:http";
import { withNode } from "../../../deploy/lab/cluster.ts";
import { type Lab, type LabNode, type LabNodePaths, labDir, labNodePaths } from "../../../deploy/lab/lab.ts";
import { BIN_DIR, daemonPid, powerOff, startDaemon } from "../../../deploy/lab/process.ts";
import { writeFile } from "../../../deploy/packaging/package/tree.ts";
import { runProgram } from "../../cluster/support/program.ts";
import { bound, eventually } from "../../cluster/support/timeouts.ts";

const RESTART_MS = 1_000;

export class LabHost {
  /** Represents "/". */
  readonly root: string;
  readonly paths: LabNodePaths;
  readonly env: Readonly<Record<string, string>>;
  /** The next reboot ends with the power off. */
  staysOff = false;
  readonly #lab: Lab;
  readonly #node: LabNode;
  readonly #onReboot: () => void;
  readonly #server: Server;
  #jobs: Promise<unknown> = Promise.resolve();
  /** Set while the power is on. */
  #restarts: NodeJS.Timeout | undefined;
  #upgrade: ChildProcess | undefined;

  constructor(lab: Lab, node: LabNode, onReboot: () => void) {
    this.#lab = lab;
    this.#node = node;
    this.#onReboot = onReboot;
    this.paths = labNodePaths(lab.name, node.name);
    const root = (this.root = `${labDir(lab.name)}/${node.name}/host`);
    this.env = {
      PATH: `${root}/bin:${process.env["PATH"]}`,
      INVOCATION_ID: "lab",
      SYSTEMD_UNIT_PATH: root,
      TSSWARM_TEST_HOST_ROOT: root,
    };
    const call = `curl -sf --noproxy '*' --unix-socket ${root}/systemd -H "Command: $*" http://localhost/`;
    writeFile(`${root}/bin/systemctl`, `#!/bin/sh\nexec ${call}\n`, 0o755);
    // The real one would wait for every test's writes.
    writeFile(`${root}/bin/sync`, "#!/bin/sh\n", 0o755);
    this.#server = createServer((request, response) => {
      this.#systemctl(String(request.headers["command"])).then(
        (output) => response.end(output),
        () => response.writeHead(500).end(),
      );
    }).listen(`${root}/systemd`);
  }

  boot(): Promise<void> {
    return this.#queue(() => this.#boot());
  }

  powerOff(): Promise<void> {
    return this.#queue(() => this.#powerOff());
  }

  async close(): Promise<void> {
    this.staysOff = true;
    this.#server.close();
    await this.powerOff();
  }

  async #systemctl(command: string): Promise<string> {
    if (command.includes("MainPID")) return `MainPID=${this.#pid ?? 0}\nUnitFileState=enabled\n`;
    if (command === "start tsswarm-upgrade.service") this.#startUpgrade();
    if (command === "disable --now tsswarm-upgrade.service") this.#upgrade?.kill();
    if (command === "reboot") void this.#queue(() => this.#reboot()).catch((error: unknown) => assert.ifError(error));
    if (/^(re)?start tsswarmd/.test(command))
      await this.#queue(async () => {
        if (command.startsWith("restart")) await this.#stop();
        assert.ok(await this.#start());
      });
    return "";
  }

  async #boot(): Promise<void> {
    writeFile(`${this.root}/proc/sys/kernel/random/boot_id`, `${randomUUID()}\n`);
    rmSync(`${this.root}/run/reboot-required`, { force: true });
    this.#restarts = setInterval(() => {
      if (this.#pid === undefined) void this.#queue(() => this.#start());
    }, RESTART_MS);
    this.#startUpgrade();
    await this.#start();
  }

  async #reboot(): Promise<void> {
    this.#onReboot();
    const env = { TSSWARM_HOST: `unix://${this.paths.socket}` };
    await runProgram(["nsenter", this.#network, `${BIN_DIR}/tsswarm`, "system", "shutdown"], { env });
    await this.#stop();
    await this.#powerOff();
    if (!this.staysOff) await this.#boot();
  }

  async #powerOff(): Promise<void> {
    clearInterval(this.#restarts);
    this.#restarts = undefined;
    this.#upgrade = undefined;
    await powerOff(this.#lab, this.#node.name);
  }

  /** Returns whether the daemon became ready. */
  async #start(): Promise<boolean> {
    if (this.#restarts === undefined) return false;
    if (this.#pid !== undefined) return true;
    const variables = Object.entries(this.env).map(([name, value]) => `${name}=${value}`);
    await startDaemon(this.#lab, this.#node, ["env", ...variables, `${this.root}/tsswarm/deploy/bin/tsswarmd`]);
    const pid = await readFile(this.paths.pidFile, "utf8");
    return eventually(() =>
      withNode(this.#lab, this.#node, (local) => local.version({}, { signal: bound(), timeoutMs: 1_000 })).then(
        () => true,
        () => (existsSync(`/proc/${pid.trim()}`) ? undefined : false),
      ),
    );
  }

  async #stop(): Promise<void> {
    const pid = this.#pid;
    if (pid === undefined) return;
    process.kill(pid, "SIGTERM");
    await eventually(() => (existsSync(`/proc/${pid}`) ? undefined : true));
  }

  /** Runs in the node's network namespace, so that a power cut kills it. */
  #startUpgrade(): void {
    const script = `${this.paths.stateDir}/installer/run.sh`;
    const isRunning = this.#upgrade?.exitCode === null && this.#upgrade.signalCode === null;
    if (isRunning || this.#restarts === undefined || !existsSync(script)) return;
    const env = { ...process.env, ...this.env };
    this.#upgrade = spawn("nsenter", [this.#network, "sh", script], { env, stdio: "ignore" });
  }

  #queue<T>(job: () => Promise<T>): Promise<T> {
    const done = this.#jobs.then(job);
    this.#jobs = done.catch(() => undefined);
    return done;
  }

  get #network(): string {
    return `--net=/run/netns/${this.paths.netns}`;
  }

  get #pid(): number | undefined {
    return daemonPid(this.#lab, this.#node.name);
  }
}
