// PostgreSQL as a stack in a lab, with its client. The stack has no `deploy` section: no constraint, no update order, no
// restart policy. Its images are in no registry.

import assert from "node:assert/strict";
import { mkdir, writeFile } from "node:fs/promises";
import { stringify } from "yaml";
import { TaskState } from "../../../proto/model/task/state.ts";
import { Ledger } from "./ledger.ts";
import { Machines } from "./machines.ts";
import { DATA_DIR, IMAGE_CHANGES, postgresArchive } from "./postgres-image.ts";

export const STACK = "pg";
export const SERVICE = "pg_db";

export const VOLUME = "pg_data";
export const REPLICATED = { size: "2G", replicas: 2, "replica-interval": "10s" };

/** A sized volume is on btrfs, and so is one with a copy on a second node. */
export type VolumeKind = "local" | "shared" | "sized" | "copied";

export interface DatabaseTask {
  readonly id: string;
  readonly node: string;
  /** The host PID of the server's main process. */
  readonly pid: number;
}

export class DatabaseLab {
  readonly kind: VolumeKind;
  readonly machines: Machines;
  readonly ledger: Ledger;
  #images = 0;

  private constructor(kind: VolumeKind, machines: Machines) {
    this.kind = kind;
    this.machines = machines;
    this.ledger = new Ledger(machines.lab.lab);
  }

  /** Starts the lab. The stack is not deployed yet. */
  static async open(kind: VolumeKind, { workers = 1 }: { readonly workers?: number } = {}): Promise<DatabaseLab> {
    const archive = postgresArchive();
    const machines = await Machines.open({ name: kind, workers, release: process.env["TSSWARM_TEST_RELEASE"] });
    const database = new DatabaseLab(kind, machines);
    await writeFile(database.path("postgres.tar"), archive);
    await mkdir(database.path("export"));
    return database;
  }

  /** A path that is removed with the lab. */
  path(name: string): string {
    return `${this.machines.lab.scratch}/${name}`;
  }

  /** Imports the next version of the image on one manager, and returns its name. */
  async importImage(): Promise<string> {
    this.#images += 1;
    const image = `tsswarm/postgres:${this.#images}`;
    const changes = [...IMAGE_CHANGES, `ENV VERSION=${this.#images}`].flatMap((change) => ["--change", change]);
    await this.machines.run(["import", ...changes, this.path("postgres.tar"), image]);
    return image;
  }

  /** The service's image with its digest: only the manager that imported it knows the tag. */
  async image(): Promise<string> {
    const container = await this.machines.lab.until((view) => view.service(SERVICE)?.spec.task.container);
    assert.ok(container.imageDigest, "the service's image is not pinned");
    return `${container.image.replace(/@.*/, "")}@${container.imageDigest}`;
  }

  /** Writes the stack file, and returns the command that deploys it. `args` are for the server. */
  async deployCommand(image: string, args: readonly string[] = []): Promise<readonly string[]> {
    const db = {
      image,
      ...(args.length === 0 ? {} : { command: args }),
      ports: ["5432:5432"],
      volumes: [`data:${DATA_DIR}`],
      healthcheck: {
        test: ["CMD", "pg_isready", "--host=127.0.0.1", "--username=postgres", "--timeout=20"],
        start_period: "2m",
        start_interval: "500ms",
      },
    };
    const data = {
      local: {},
      shared: { driver_opts: { type: "none", o: "bind", device: this.path("export") } },
      sized: { driver_opts: { size: "1G" } },
      copied: { driver_opts: REPLICATED },
    }[this.kind];
    const declared = this.kind === "shared" ? { "x-tsswarm": { shared_storage: "data" } } : {};
    await writeFile(this.path("stack.yml"), stringify({ services: { db: { ...db, ...declared } }, volumes: { data } }));
    return ["stack", "deploy", "--compose-file", this.path("stack.yml"), STACK];
  }

  async deploy(image: string): Promise<void> {
    await this.machines.run(await this.deployCommand(image));
  }

  /** Waits until exactly one task is meant to run, runs, and satisfies `accepts`. */
  task(accepts: (task: DatabaseTask) => boolean = () => true): Promise<DatabaseTask> {
    return this.machines.lab.until((view) => {
      const [wanted, ...others] = view.wanted(SERVICE);
      if (wanted?.status.state !== TaskState.RUNNING || others.length > 0) return undefined;
      const node = view.nodes().find(({ id }) => id === wanted.nodeId)?.description.hostname ?? "";
      const task = { id: wanted.id, node, pid: wanted.status.container?.pid ?? 0 };
      return accepts(task) ? task : undefined;
    });
  }

  /** Waits for a replica that is newer than the call, and returns its node. */
  nextReplica(): Promise<string> {
    const startMs = Date.now();
    return this.machines.lab.until(
      (view) => view.volumes(VOLUME).find(({ disk }) => (disk?.replicatedAtMs ?? 0) > startMs)?.hostname,
    );
  }

  /** Waits for the task that replaces `former`. */
  successor(former: DatabaseTask): Promise<DatabaseTask> {
    return this.task(({ id }) => id !== former.id);
  }
}
