// Times the second day of a project with a writable bound directory, on one node each: `up` without a change, and after
// one edited file. Compose binds in place, so the peer is rsync to the server's directory and `docker compose up -d`,
// followed by a restart after an edit. rsync is local and compares only sizes and times, both of which favor it.
// `up` also waits for the default monitoring period of an update. A rollback is compared with the update that it undoes.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { demoImage } from "../../deploy/lab/demo-image.ts";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { cachePath } from "../support/setup-cache.ts";
import type { Bench } from "./main.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { Docker } from "./support/docker.ts";
import { inTurns } from "./support/interleave.ts";
import type { BenchRow } from "./support/row.ts";
import { run } from "./support/run.ts";

const COMPOSE = cachePath("compose/bin/docker-compose");
const RUNS = 5;
const FILE_BYTES = 10_000;
const FILES_PER_DIRECTORY = 100;
const PROJECTS = { small: 50, large: 20_000 };
const SERVICE = { image: "tsswarm/demo:1", stop_grace_period: "1s", volumes: ["./site:/site"] };

interface Setup {
  readonly lab: BenchLab;
  readonly docker: Docker;
  readonly dir: string;
}

export const bench: Bench = async (signal) => {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-bench-up-"));
  const measure = async (setup: Setup): Promise<readonly BenchRow[]> => {
    await setup.docker.run(["load", "--input", demoImage()], signal);
    const rows: BenchRow[] = [];
    for (const [name, files] of Object.entries(PROJECTS))
      rows.push(...(await secondDay(setup, { name, files }, signal)));
    return [...rows, await rollback(setup, signal)];
  };
  const beside = (lab: BenchLab): Promise<readonly BenchRow[]> =>
    Docker.with((docker) => measure({ lab, docker, dir }), signal, { runsContainers: true });
  try {
    return await BenchLab.with({ name: "up", workers: 0 }, beside, signal);
  } finally {
    rmSync(dir, { recursive: true });
  }
};

async function secondDay(
  { dir, docker, lab }: Setup,
  { files, name }: { readonly name: string; readonly files: number },
  signal: AbortSignal,
): Promise<readonly BenchRow[]> {
  const [laptop, server] = [join(dir, name), join(dir, "server")];
  writeProject(laptop, files);
  const TSSWARM_HOST = `unix://${labNodePaths(lab.lab.name, "m1").socket}`;
  const env = { ...process.env, TSSWARM_HOST, DOCKER_HOST: `unix://${docker.socket}` };
  const tsswarm = join(BIN_DIR, "tsswarm");
  const compose = [COMPOSE, "--project-directory", join(server, name)];
  const up = (): Promise<number> => run([tsswarm, "up", "-f", join(laptop, "compose.yaml")], { env }, signal);
  const sync = async (): Promise<number> =>
    (await run(["rsync", "-a", "--delete", laptop, `${server}/`], { env }, signal)) +
    (await run([...compose, "up", "-d"], { env }, signal));
  const syncAndRestart = async (): Promise<number> =>
    (await sync()) + (await run([...compose, "restart"], { env }, signal));
  const afterEdit =
    (deploy: () => Promise<number>, [program = "", ...exec]: readonly string[]) =>
    async (round: number): Promise<number> => {
      // rsync misses an edit of the same size within the same second.
      const text = "edit\n".repeat(round + 1);
      writeFileSync(join(laptop, "site/0/0"), text);
      const tookMs = await deploy();
      assert.equal(execFileSync(program, [...exec, "cat", "/site/0/0"], { env, encoding: "utf8" }), text);
      return tookMs;
    };
  const row = (what: string): Pick<BenchRow, "what" | "peer_name" | "runs"> => ({
    what: `${what}, ${files} files`,
    peer_name: "rsync and docker compose",
    runs: RUNS,
  });
  // The warm-up round is the first deploy.
  const unchanged = await inTurns(row("up without a change"), [up, sync]);
  const edited = await inTurns(row("up after one edit"), [
    afterEdit(up, [tsswarm, "exec", `${name}_web.1`]),
    afterEdit(syncAndRestart, [...compose, "exec", "-T", "web"]),
  ]);
  await run([...compose, "down"], { env }, signal);
  return [unchanged, edited];
}

function rollback({ dir, lab }: Setup, signal: AbortSignal): Promise<BenchRow> {
  const file = join(dir, "compose.yaml");
  const env = { ...process.env, TSSWARM_HOST: `unix://${labNodePaths(lab.lab.name, "m1").socket}` };
  const tsswarm = (...words: readonly string[]): Promise<number> =>
    run([join(BIN_DIR, "tsswarm"), ...words, "-p", "shop"], { env }, signal);
  let release = 0;
  const update = (): Promise<number> => {
    const service = { ...SERVICE, volumes: [], environment: { RELEASE: String((release += 1)) } };
    writeFileSync(file, JSON.stringify({ services: { web: service, worker: service } }));
    return tsswarm("up", "-f", file);
  };
  const rollBack = async (): Promise<number> => {
    // The first rollback needs a release before the one that it undoes.
    if (release === 0) await update();
    await update();
    return tsswarm("rollback");
  };
  const row = { what: "rollback of two services", peer_name: "up without a build", runs: RUNS };
  return inTurns(row, [rollBack, update]);
}

function writeProject(dir: string, files: number): void {
  for (let index = 0; index < files; index++) {
    const parent = join(dir, "site", String(Math.floor(index / FILES_PER_DIRECTORY)));
    mkdirSync(parent, { recursive: true });
    writeFileSync(join(parent, String(index)), randomBytes(FILE_BYTES));
  }
  writeFileSync(join(dir, "compose.yaml"), JSON.stringify({ services: { web: SERVICE } }));
}
