// A node's volumes on a temporary directory, with real btrfs, and the jobs between two such nodes.

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { copyHandler, replicateHandler, resizeHandler } from "../../../agent/volume/btrfs/jobs.ts";
import { pullReplica } from "../../../agent/volume/btrfs/pull.ts";
import type { Snapshot } from "../../../agent/volume/btrfs/snapshots.ts";
import { LocalVolumes } from "../../../agent/volume/local.ts";
import { type Clock, systemClock } from "../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../proto/base/log.ts";
import { systemRandom as random } from "../../../proto/base/random.ts";
import { ActivateWork, CopyWork, ReplicateWork, RetireWork } from "../../../proto/gen/volume-jobs.ts";
import { type TestJobOptions, type TestJobRun, testJobRun } from "./jobs.ts";

export const MIB: number = 2 ** 20;
export const NAME = "data";
export const LINEAGE = "lineage";
export const signal: AbortSignal = new AbortController().signal;

export function sh(script: string): string {
  return execFileSync("sh", ["-ec", script], { encoding: "utf8", stdio: "pipe", timeout: 60_000 }).trim();
}

export class SizedNode {
  readonly dir: string;
  readonly path: string;
  readonly data: string;
  readonly image: string;
  readonly #clock: Clock;
  #stop = new AbortController();
  /** Only a node in a cluster has a trash. */
  isMember = false;
  volumes!: LocalVolumes;

  constructor(clock: Clock, dir: string = mkdtempSync(join(tmpdir(), "tsswarm-sized-"))) {
    this.dir = dir;
    this.path = join(dir, NAME);
    this.data = join(this.path, "_data");
    this.image = join(this.path, "btrfs.img");
    this.#clock = clock;
  }

  static async start(t: TestContext, clock: Clock = systemClock): Promise<SizedNode> {
    const node = new SizedNode(clock);
    t.after(() => {
      node.powerOff();
      rmSync(node.dir, { recursive: true, force: true, maxRetries: 3 });
    });
    await node.restart();
    return node;
  }

  /** A node with the active copy at epoch 1. */
  static async home(t: TestContext, clock: Clock = systemClock): Promise<SizedNode> {
    const node = await SizedNode.start(t, clock);
    await node.volumes.create({ name: NAME, driver: "", labels: { app: "db" }, options: { size: "128M" } }, signal);
    await node.activate(1);
    return node;
  }

  /** The previous daemon's timers never fire again. */
  async restart(): Promise<void> {
    this.#stop.abort();
    const { signal: stopped } = (this.#stop = new AbortController());
    const sleep: Clock["sleep"] = (ms, until) => this.#clock.sleep(ms, AbortSignal.any([until, stopped]));
    this.volumes = new LocalVolumes({
      dir: this.dir,
      clock: { ...this.#clock, sleep },
      random,
      logger,
      isMember: () => this.isMember,
    });
    await this.volumes.open();
    await this.volumes.unmountUnused(signal);
  }

  powerOff(): void {
    this.#stop.abort();
    for (const path of this.mounts().toReversed()) sh(`umount --lazy ${path}`);
  }

  /** Unlike `powerOff`, this loses whatever the file system has not written to its file. */
  async crash(): Promise<void> {
    sh(`cp ${this.image} ${this.image}.crashed`);
    this.powerOff();
    sh(`mv ${this.image}.crashed ${this.image}`);
    await this.restart();
  }

  mounts(): string[] {
    const paths = readFileSync("/proc/self/mountinfo", "utf8")
      .split("\n")
      .map((line) => line.split(" ")[4] ?? "");
    return paths.filter((path) => path.startsWith(`${this.dir}/`));
  }

  loopDevices(): string[] {
    return sh("losetup --list --noheadings --output NAME,BACK-FILE")
      .split("\n")
      .filter((line) => line.includes(this.dir));
  }

  write(file: string, content: Uint8Array | string): void {
    writeFileSync(join(this.data, file), content);
  }

  read(file: string): string {
    return readFileSync(join(this.data, file), "utf8");
  }

  async hold(containerId = "c1"): Promise<void> {
    const use = { name: NAME, driver: "", labels: {}, options: {}, target: "/data", image: undefined };
    await this.volumes.hold({ containerId, task: containerId, uses: [use] }, signal);
  }

  activate(epoch: number, stagedId = ""): Promise<void> {
    return this.volumes.copies.activate(NAME, ActivateWork.create({ lineage: LINEAGE, epoch, stagedId }), signal);
  }

  retire(epoch: number): Promise<void> {
    return this.volumes.copies.retire(NAME, RetireWork.create({ lineage: LINEAGE, epoch }), signal);
  }

  async resize(capacityBytes: number, until: AbortSignal = signal): Promise<number | undefined> {
    const run = testJobRun({ volume: NAME, work: { $case: "resize", value: { capacityBytes } } }, { signal: until });
    return (await resizeHandler(await this.volumes.sized()).run(run)).totalBytes;
  }

  disk(): ReturnType<LocalVolumes["diskOf"]> {
    return this.volumes.diskOf(this.volumes.get(NAME));
  }

  async snapshots(): Promise<readonly Snapshot[]> {
    return (await (await this.volumes.sized()).pool(this.volumes.copies.find(NAME), signal)).snapshots();
  }

  /** One round of replication. Returns the size of the stream. */
  async pull(home: SizedNode, options: Partial<ReplicateWork & TestJobOptions> = {}): Promise<number> {
    const { epoch = 1, lineage = LINEAGE } = options;
    const value = ReplicateWork.create({ lineage, epoch, intervalMs: 10_000 });
    const peer = replicateHandler(await home.volumes.sized());
    const run = testJobRun({ volume: NAME, work: { $case: "replicate", value } }, { peer, ...options });
    Object.assign(run.job, { nodeId: this.dir });
    return withPeer(run, pullReplica(await this.volumes.sized(), run, value));
  }

  /** One pass of a move. Returns the size of the stream. */
  async copy(home: SizedNode, work: Partial<CopyWork> = {}): Promise<number> {
    const value = CopyWork.create({ stagedId: "move", epoch: 1, sized: true, ...work });
    const peer = copyHandler(await home.volumes.sized());
    const run = testJobRun({ volume: NAME, work: { $case: "copy", value } }, { peer });
    Object.assign(run.job, { nodeId: this.dir });
    const { doneBytes = 0 } = await withPeer(run, copyHandler(await this.volumes.sized()).run(run));
    return doneBytes;
  }
}

async function withPeer<T>(run: TestJobRun, work: Promise<T>): Promise<T> {
  try {
    return await work;
  } finally {
    await run.peerEnded();
  }
}
