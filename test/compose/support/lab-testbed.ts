// Lets sequences of everyday commands run on a lab, whose workers each have their own storage at one host path.

import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { nodeOf } from "../../../deploy/lab/lab.ts";
import { BIN_DIR, startDaemon } from "../../../deploy/lab/process.ts";
import { untilUp } from "../../../deploy/lab/cluster.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import type { TestLab } from "../../cluster/support/test-lab.ts";
import { bound, eventually } from "../../cluster/support/timeouts.ts";
import type { Directories } from "../../support/everyday/mounts.ts";
import type { Access, Testbed } from "../../support/everyday/testbed.ts";

const WORKERS = ["w1", "w2"];
const MOUNT_AND_RUN = 'mount --bind "$1" "$2" && shift 2 && exec "$@"';

/** Lab nodes share a disk, so each worker restarts in a mount namespace with its own directory at `dirs.local`. */
export async function separateDisks(lab: TestLab): Promise<void> {
  mkdirSync(`${lab.scratch}/local`);
  await Promise.all(WORKERS.map((name) => restartWithDisk(lab, name)));
}

export async function restartWithDisk(lab: TestLab, name: string): Promise<void> {
  const [node, own] = [nodeOf(lab.lab, name), `${lab.scratch}/disk-${name}`];
  for (const dir of ["host", "device"]) mkdirSync(`${own}/${dir}`, { recursive: true });
  const launcher = ["unshare", "--mount", "sh", "-c", MOUNT_AND_RUN, "sh", own, `${lab.scratch}/local`];
  await lab.stop(name);
  await startDaemon(lab.lab, node, [...launcher, `${BIN_DIR}/tsswarmd`]);
  await untilUp(lab.lab, node, bound());
}

export class LabTestbed implements Testbed {
  readonly nodes: readonly string[] = WORKERS;
  readonly name: string;
  readonly projectDir: string;
  readonly dirs: Directories;
  readonly #lab: TestLab;
  #returned = 0;

  /** `journal` is a directory below /dev. */
  constructor(lab: TestLab, { journal, name }: Readonly<Record<"journal" | "name", string>>) {
    const { scratch } = lab;
    this.#lab = lab;
    this.name = name;
    this.projectDir = `${scratch}/${name}`;
    this.dirs = { journal, local: `${scratch}/local`, shared: `${scratch}/shared`, served: `${scratch}/served` };
    copyFileSync(`${import.meta.dirname}/everyday.sh`, `${journal}/program.sh`);
    writeFileSync(`${journal}/accesses`, "");
  }

  async tsswarm(words: readonly string[]): Promise<{ readonly code: number; readonly output: string }> {
    const { code, stderr, stdout } = await this.#lab.tsswarm("m1", words);
    return { code, output: stdout + stderr };
  }

  /** The commands have waited for their tasks, whose programs may not have got that far. */
  async settle(): Promise<readonly Access[]> {
    const accesses = await eventually(async () => {
      const wanted = await this.#lab.until((view) =>
        view.wanted(`${this.name}_db`).flatMap(({ id, nodeId }) => (nodeId === "" ? [] : id)),
      );
      const all = this.#read();
      const phases = new Map(all.map(({ phase, taskId }) => [taskId, phase]));
      const running = [...phases].flatMap(([id, phase]) => (phase === "start" ? id : []));
      return running.sort().join() === wanted.sort().join() ? all : undefined;
    });
    const fresh = accesses.slice(this.#returned);
    this.#returned = accesses.length;
    return fresh;
  }

  async specOf(name: string): Promise<NormalizedServiceSpec | undefined> {
    const { service } = await this.#lab.until((view) => ({ service: view.service(name) }));
    return service?.pendingDelete === true ? undefined : service?.spec;
  }

  #read(): readonly Access[] {
    const lines = readFileSync(`${this.dirs.journal}/accesses`, "utf8").split("\n").slice(0, -1);
    return lines.map((line) => {
      const [task = "", node = "", phase, file = "", row, ...found] = line.trim().split(" ");
      const [, slot, taskId = ""] = task.split(".");
      const wrote = row === "-" ? undefined : row;
      return {
        taskId,
        node,
        slot: phase === "run" ? 1 : Number(slot),
        phase: phase as Access["phase"],
        file,
        found,
        wrote,
      };
    });
  }
}
