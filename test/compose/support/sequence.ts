// Plays a sequence from a seed under Docker Compose and under `up`: services write, the user edits, and both deploy.
// After each deploy the containers see the same, or `up` has refused a conflict and changed nothing.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { seededRandom } from "../../../proto/base/random.ts";
import type { TestLab } from "../../cluster/support/test-lab.ts";
import type { Dockerd } from "../../docker/support/dockerd.ts";
import * as sample from "../samples/second-day.ts";
import { ComposeHost, bindOf, covers, projectTree } from "./compose-host.ts";
import { writeFiles } from "./files.ts";
import { linesOf, probe, runCompose } from "./observe.ts";
import { Project } from "./project.ts";
import { type Change, RandomChanges } from "./random-changes.ts";
import { differences, isWithin } from "./trees.ts";

/** What a round has besides writes and edits. Every sequence starts with the first three. */
const EVENTS = ["new image", "conflict", "down", "fresh clone", "careless edits"] as const;
type Event = (typeof EVENTS)[number];
const SERVICES = Object.keys(sample.SERVICES) as readonly sample.Service[];

interface Options {
  readonly lab: TestLab;
  readonly dockerd: Dockerd;
  readonly seed: number;
  readonly rounds: number;
}

/** A failure lists the steps so far. */
export async function playSequence(options: Options): Promise<void> {
  const sequence = new Sequence(options);
  try {
    await sequence.play();
  } catch (cause) {
    throw new Error(`TSSWARM_TEST_SEED=${options.seed} replays these steps:\n${sequence.steps.join("\n")}`, { cause });
  }
}

class Sequence {
  readonly steps: string[] = [];
  readonly #options: Options;
  readonly #name: string;
  readonly #hostDir: string;
  readonly #changes: RandomChanges;
  readonly #project: Project;
  readonly #host: ComposeHost;

  constructor(options: Options) {
    this.#options = options;
    this.#name = `seed${options.seed}`;
    this.#hostDir = join(options.lab.scratch, "docker-host", this.#name);
    this.#changes = new RandomChanges(seededRandom(options.seed));
    this.#project = new Project(options.lab, this.#name, sample.FILES);
    this.#host = new ComposeHost({ dir: this.#hostDir, laptop: this.#project.dir });
  }

  async play(): Promise<void> {
    writeFiles(this.#hostDir, { ...sample.FILES, ...sample.COMPOSE_OVERRIDE });
    await Promise.all([this.#project.run("up"), this.#composeUp()]);
    await this.#compare();
    for (let round = 1; round <= this.#options.rounds; round++) {
      const drawn = EVENTS.filter(() => this.#changes.pick([true, false, false]));
      await this.#round(round, round <= 3 ? EVENTS.slice(round - 1, round) : drawn);
    }
  }

  async #round(round: number, events: readonly Event[]): Promise<void> {
    this.steps.push(`round ${round}: ${events.join(", ")}`);
    const [laptop, host] = [projectTree(this.#project.dir), projectTree(this.#hostDir)];
    const common = [...laptop.keys()].filter((path) => [laptop, host].every((tree) => tree.get(path)?.kind === "file"));
    const contested = events.includes("conflict") && common.length > 0 ? [this.#changes.pick(common)] : [];
    await this.#write(`round-${round}`, [
      ...contested.map((path) => this.#changes.rewrite(path, "service")),
      ...this.#changes.several({ author: "service", tree: host, avoided: contested }),
    ]);
    if (events.includes("down")) await Promise.all([this.#project.run("down"), this.#compose("down")]);
    const avoided = events.includes("careless edits") ? contested : [...contested, ...this.#host.writes()];
    this.#edit([
      ...contested.map((path) => this.#changes.rewrite(path, "user")),
      ...this.#changes.several({ author: "user", tree: laptop, avoided }),
    ]);
    if (events.includes("new image"))
      for (const dir of [this.#project.dir, this.#hostDir]) writeFiles(dir, sample.image(round));
    const [database, aside] = [join(this.#project.dir, sample.DATABASE), `${this.#project.dir}-database`];
    if (events.includes("fresh clone")) renameSync(database, aside);
    await this.#deploy(events);
    if (events.includes("fresh clone")) renameSync(aside, database);
  }

  async #write(text: string, changes: readonly Change[]): Promise<void> {
    const scripts = { app: [sample.volumeWrites(text)], worker: [] as string[], db: [] as string[] };
    for (const { command, path } of changes) {
      const service = this.#changes.pick(WRITERS[sample.BINDS.find((bind) => isWithin(path, bind)) ?? ""] ?? []);
      scripts[service].push(command);
      this.steps.push(`  ${service}: ${command}`);
    }
    const writers = SERVICES.filter((service) => scripts[service].length > 0);
    await Promise.all(writers.map((service) => this.#inBoth(service, ["sh", "-ec", inRoot(scripts[service])])));
  }

  #edit(changes: readonly Change[]): void {
    for (const { command } of changes) {
      this.steps.push(`  user: ${command}`);
      execFileSync("sh", ["-ec", command], { cwd: this.#project.dir });
    }
  }

  async #deploy(events: readonly Event[]): Promise<void> {
    const [tasks, files, edits] = [await this.#tasks(), projectTree(this.#hostDir), this.#host.edits()];
    if (this.#host.conflicts().length > 0) {
      await this.#assertRefused();
      assert.deepEqual(await this.#tasks(), tasks);
      if (!events.includes("down")) await this.#compare();
    }
    const flags = this.#answerConflicts();
    this.steps.push(`  up ${flags.join(" ")}`);
    const leftOut = this.#host.leftOut();
    this.#host.pull();
    const [output] = await Promise.all([this.#project.run("up", ...flags), this.#composeUp()]);
    assert.ok(leftOut.length === 0 || leftOut.some((path) => names(output, path)), `${leftOut.join()}: ${output}`);
    await this.#compare();
    if (events.includes("down")) return;
    const [now, changed] = [await this.#tasks(), differences(files, projectTree(this.#hostDir))];
    for (const [index, service] of SERVICES.entries()) {
      const sees = (path: string): boolean => sample.SERVICES[service].some((bind) => isWithin(path, bind));
      if (changed.some(sees) || (service === "app" && events.includes("new image")))
        assert.notEqual(now[index], tasks[index], `${service} was not restarted`);
      else if (!edits.some(sees)) assert.equal(now[index], tasks[index], `${service} was restarted`);
    }
  }

  async #assertRefused(): Promise<void> {
    const conflicts = this.#host.conflicts();
    this.steps.push(`  up, with conflicts at ${conflicts.join(", ")}`);
    const { code, stderr, stdout } = await this.#project.tsswarm(["up"]);
    assert.equal(code, 1, stdout + stderr);
    for (const word of ["--keep", "--replace"]) assert.ok(stderr.includes(word), stderr);
    for (const path of conflicts) assert.ok(names(stderr, path) || conflicts.includes(dirname(path)), stderr);
  }

  /** Chooses a side for each conflict, for the path or its whole bind, and returns the flags that say so. */
  #answerConflicts(): readonly string[] {
    const [conflicts, own] = [this.#host.conflicts(), projectTree(this.#hostDir)];
    const flags: string[] = [];
    for (const bind of new Set(conflicts.map(bindOf))) {
      const inside = conflicts.filter((path) => covers(bind, path));
      const hasParents = inside.every((path) => path === bind || own.get(dirname(path))?.kind === "directory");
      const side = this.#changes.pick(["keep", "replace"] as const);
      for (const path of hasParents ? this.#changes.pick([inside, [bind]]) : [bind]) {
        this.#host[side](path);
        flags.push(`--${side}`, `./${path}`);
      }
    }
    return flags.includes("--replace") ? [...flags, "--yes"] : flags;
  }

  async #compare(): Promise<void> {
    const seen = await Promise.all(SERVICES.map((service) => this.#inBoth(service, probe(""))));
    for (const { actual, expected } of seen) assert.deepEqual(actual, expected);
  }

  async #inBoth(service: sample.Service, command: readonly string[]): Promise<Record<"actual" | "expected", unknown>> {
    const { dockerd, lab } = this.#options;
    const [actual, expected] = await Promise.all([
      lab.tsswarm("m1", ["exec", `${this.#name}_${service}.1`, ...command]).then(linesOf),
      dockerd.docker(["exec", `${this.#name}-${service}-1`, ...command]).then(linesOf),
    ]);
    return { actual, expected };
  }

  #tasks(): Promise<readonly string[]> {
    return this.#project.taskIds(...SERVICES);
  }

  #composeUp(): Promise<void> {
    return this.#compose("up", "--detach", "--build", "--renew-anon-volumes");
  }

  #compose(...words: readonly string[]): Promise<void> {
    return runCompose(this.#options.dockerd, words, { cwd: this.#hostDir });
  }
}

/** By bind. `worker` reaches the directory that is read-only for `app` through its parent. */
const WRITERS: Readonly<Record<string, readonly sample.Service[]>> = {
  [sample.SITE]: ["app", "worker"],
  [sample.SETTINGS]: ["worker"],
  [sample.DATABASE]: ["db", "db", "worker"],
  [sample.WRITABLE_FILE]: ["app"],
};

function inRoot(commands: readonly string[]): string {
  return [`cd ${sample.ROOT}`, ...commands].join("\n");
}

/** A message may give a path relative to its bind. */
function names(message: string, path: string): boolean {
  return message.includes(path.slice(bindOf(path).length + 1) || path);
}
