// Runs `tsswarm migrate` on the stacks of stacks.ts, and checks which cluster has them.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../../deploy/lab/process.ts";
import type { Ran } from "../../cluster/support/program.ts";
import { readRowIds } from "./database.ts";
import type { LoadResult } from "./load.ts";
import { STALE_ROW_ID, seedRuns } from "./stacks.ts";
import { DOCKER_MANAGER, NODES, type SwarmLab } from "./swarm-lab.ts";

export const STACKS: readonly string[] = ["edge", "shop"];
const TIMEOUT_MS = 300_000;

export function tryMigrate({ lab }: SwarmLab, ...words: readonly string[]): Promise<Ran> {
  return lab.tsswarm("m1", ["migrate", ...words], { timeoutMs: TIMEOUT_MS });
}

/** Returns the output of a command that must succeed. */
export async function migrate(swarm: SwarmLab, ...words: readonly string[]): Promise<string> {
  const { code, stderr, stdout } = await tryMigrate(swarm, ...words);
  assert.equal(code, 0, `migrate ${words.join(" ")}: ${stdout}${stderr}`);
  if (process.env["TSSWARM_TEST_VERBOSE"] !== undefined) console.log(stdout + stderr);
  return stdout + stderr;
}

/** Starts the command, and resolves once it has printed the line. */
export async function runUntil({ lab }: SwarmLab, words: readonly string[], line: RegExp) {
  const env = { ...process.env, TSSWARM_HOST: `unix://${labNodePaths(lab.lab.name, "m1").socket}` };
  const child = spawn(`${BIN_DIR}/tsswarm`, ["migrate", ...words], { env, timeout: TIMEOUT_MS });
  const closed = once(child, "close");
  let output = "";
  const printed = new Promise<void>((resolve) => {
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (text: string) => line.test((output += text)) && resolve());
  });
  await Promise.race([printed, closed]);
  assert.match(output, line);
  return { child, closed };
}

/** Sends SIGKILL to the command some time after it has printed the line. */
export async function killAt(swarm: SwarmLab, words: readonly string[], line: RegExp, delayMs: number): Promise<void> {
  const { child, closed } = await runUntil(swarm, words, line);
  await sleep(delayMs);
  child.kill("SIGKILL");
  await closed;
  assert.equal(child.signalCode, "SIGKILL", `the command ended within ${delayMs} ms of ${line.source}`);
}

/** Only that cluster runs tasks, it serves both ports on every node, and the job has not run again. */
export async function assertRunsIn(swarm: SwarmLab, engine: "docker" | "tsswarm"): Promise<void> {
  const { lab } = swarm;
  for (const node of NODES) {
    const page = (await lab.http("m1", `http://${lab.address(node)}:8081/`)) ?? "";
    assert.match(page, new RegExp(`^web ${engine} .*\nedge ${engine} `, "m"), node);
    assert.match((await lab.http("m1", `http://${lab.address(node)}:8080/`)) ?? "", new RegExp(`^web ${engine} `, "m"));
    const tasks = ["ps", "--quiet", "--filter", "label=com.docker.swarm.task.id"];
    const others = engine === "docker" ? (await lab.tsswarm(node, tasks)).stdout : await swarm.docker(node, ...tasks);
    assert.equal(others, "", node);
  }
  assert.equal(seedRuns(swarm), 1);
}

/** Nothing of the migration is left in either cluster. */
export async function assertNoTrace(swarm: SwarmLab): Promise<void> {
  for (const list of ["service ls -q", "secret ls -q", "config ls -q"])
    assert.equal(await swarm.lab.run(...list.split(" ")), "");
  assert.doesNotMatch(await swarm.lab.run("network", "ls"), /proxy|shop/);
  assert.doesNotMatch(await swarm.lab.run("volume", "ls", "--cluster"), /shop/);
  assert.doesNotMatch(await swarm.docker(DOCKER_MANAGER, "service", "ls", "--format", "{{.Name}}"), /tsswarm/);
  for (const node of NODES)
    assert.doesNotMatch(await swarm.docker(node, "ps", "--all", "--format", "{{.Names}}"), /tsswarm/);
}

export async function dockerSpecs(swarm: SwarmLab): Promise<unknown> {
  const names = ["edge_proxy", "shop_db", "shop_seed", "shop_web"];
  const specs = await swarm.docker(DOCKER_MANAGER, "service", "inspect", "--format", "{{json .Spec}}", ...names);
  return specs
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as unknown);
}

export async function assertKeepsRows(swarm: SwarmLab, { acknowledged }: LoadResult): Promise<void> {
  const rows = new Set(await readRowIds(swarm));
  assert.ok(acknowledged.length > 0 && !rows.has(STALE_ROW_ID));
  assert.deepEqual(
    acknowledged.filter(({ id }) => !rows.has(id)),
    [],
  );
}

/** A shell command that succeeds only in Docker's containers. */
export const IS_DOCKER = "grep -q /dockerd/data/containers/ /proc/self/mountinfo";
