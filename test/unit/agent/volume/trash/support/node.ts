// A cluster node's volumes in a temporary directory, with the calls and jobs that remove and restore them.

import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { createVolumeHandlers } from "../../../../../../agent/volume/handlers.ts";
import { jobHandlers } from "../../../../../../agent/volume/jobs/handlers.ts";
import { LocalVolumes } from "../../../../../../agent/volume/local.ts";
import type { VolumeUse } from "../../../../../../agent/volume/request.ts";
import { systemClock as clock } from "../../../../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../../../../proto/base/log.ts";
import { systemRandom as random } from "../../../../../../proto/base/random.ts";
import { type DeepPartial, VolumeJob } from "../../../../../../proto/gen/volume-jobs.ts";

export const { signal } = new AbortController();
export const CALL = { signal, caller: { kind: "user", name: "ana", keyHash: "", addr: "" } } as const;

export class TrashNode {
  readonly home = mkdtempSync("/dev/shm/trash-");
  readonly dir = join(this.home, "volumes");
  isMember = true;
  /** What the leader answers about replicas and retired copies. */
  superseded: readonly string[] = [];
  volumes!: LocalVolumes;
  #epoch = 0;

  static async start(t: TestContext): Promise<TrashNode> {
    const node = new TrashNode();
    t.after(() => rmSync(node.home, { recursive: true, force: true, maxRetries: 5 }));
    await node.restart();
    return node;
  }

  async restart(): Promise<void> {
    this.volumes = new LocalVolumes({ dir: this.dir, clock, random, logger, isMember: () => this.isMember });
    await this.volumes.open();
  }

  get local(): ReturnType<typeof createVolumeHandlers> {
    return createVolumeHandlers(this.volumes, () => ({
      isConnected: true,
      elsewhere: () => Promise.resolve([]),
      needed: () => Promise.resolve([]),
      superseded: (names) => Promise.resolve(names.filter((name) => this.superseded.includes(name))),
      flush: () => Promise.resolve(),
    }));
  }

  /** Creates a volume with one file. */
  async fill(name: string, text: string, labels: Record<string, string> = {}): Promise<void> {
    await this.volumes.create({ name, driver: "", labels, options: {} }, signal);
    this.write(name, text);
  }

  write(name: string, text: string): void {
    writeFileSync(join(this.volumes.dirOf(name), "file"), text);
  }

  read(name: string): string {
    return readFileSync(join(this.volumes.dirOf(name), "file"), "utf8");
  }

  /** Returns the directory that the container mounts. */
  async hold(containerId: string, use: Partial<VolumeUse>, task = "web.1"): Promise<string> {
    const uses = [{ name: "", driver: "", labels: {}, options: {}, target: "/data", image: undefined, ...use }];
    const [dir = ""] = await this.volumes.hold({ containerId, task: `${task} (${containerId})`, uses }, signal);
    return dir;
  }

  async job(fields: DeepPartial<VolumeJob>): Promise<void> {
    const job = VolumeJob.create(fields);
    const deps = { volumes: this.volumes, leases: {}, clock, flushReports: () => Promise.resolve() };
    const handler = await jobHandlers(deps as never)(job);
    await handler.run({ job, signal, progress: () => undefined } as never);
  }

  /** Runs the restore job, and returns a function that runs the activation. */
  async stage(id: string, volume: string, work: object = {}): Promise<() => Promise<void>> {
    const source = { data: { $case: "trashEntryId", value: id } } as const;
    const value = { stagedId: `staged${(this.#epoch += 1)}`, source, ...work };
    await this.job({ volume, work: { $case: "restore", value } });
    const activation = { ...value, lineage: "restored", epoch: this.#epoch };
    return () => this.job({ volume, work: { $case: "activate", value: activation } });
  }

  /** Each entry as its name, its cause and the text of its files. */
  trash(): readonly string[] {
    return this.volumes.trash.list().map(({ cause, path, record }) => {
      const entries = readdirSync(join(path, "_data"), { recursive: true, withFileTypes: true });
      const files = entries.filter((each) => each.isFile()).map((each) => join(each.parentPath, each.name));
      return [record.name, cause, ...files.sort().map((file) => readFileSync(file, "utf8"))].join(" ");
    });
  }

  /** The ID of the newest entry. */
  newest(): string {
    return this.volumes.trash.list().at(-1)?.id ?? "";
  }
}
