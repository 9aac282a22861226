// Starts a sample with Docker Compose or with `tsswarm up`, and reports what its containers see.

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type Ran, runProgram } from "../../cluster/support/program.ts";
import type { TestLab } from "../../cluster/support/test-lab.ts";
import { ADDRESS, type Dockerd } from "../../docker/support/dockerd.ts";
import { cachePath } from "../../support/setup-cache.ts";
import type { Sample } from "../samples/sample.ts";
import { writeFiles } from "./files.ts";
import { Project } from "./project.ts";

const COMPOSE = cachePath("compose/bin/docker-compose");
const PROBE = readFileSync(join(import.meta.dirname, "probe.sh"), "utf8");

/** Lines of output, by service. */
type Observed = Record<string, readonly string[]>;

interface ComposeOptions {
  readonly cwd: string;
  readonly env?: Readonly<Record<string, string>>;
}

/** Runs a Compose command that must succeed. */
export async function runCompose(dockerd: Dockerd, words: readonly string[], options: ComposeOptions): Promise<void> {
  assert.ok(existsSync(COMPOSE), 'Compose is missing: install micromamba, and run "node deploy/setup.mjs compose"');
  // The classic builder needs no buildx.
  const env = { ...options.env, DOCKER_HOST: `unix://${dockerd.socket}`, DOCKER_BUILDKIT: "0" };
  linesOf(await runProgram(["env", "-C", options.cwd, COMPOSE, ...words], { env }));
}

/** The command that runs a script in a container, and then describes the container. */
export function probe(script: string): readonly string[] {
  return ["sh", "-ec", `${PROBE}\n${script}\ndescribe`];
}

export async function underCompose(sample: Sample, dockerd: Dockerd, scratch: string): Promise<Observed> {
  const { cwd = ".", files, flags = [], name, directory = name } = sample;
  const dir = join(scratch, "docker-host", directory);
  writeFiles(dir, files);
  const env = { ...sample.env, HOST_ADDRESS: ADDRESS };
  await runCompose(dockerd, [...flags, "up", "--detach"], { cwd: join(dir, cwd), env });
  const format = '--format={{.Label "com.docker.compose.service"}} {{.ID}}';
  const rows = linesOf(await dockerd.docker(["ps", `--filter=label=com.docker.compose.project=${name}`, format]));
  const ids = Object.fromEntries(rows.map((row) => row.split(" ") as [string, string]));
  return observe(sample, Object.keys(ids), (service, command) =>
    dockerd.docker(["exec", ids[service] ?? "", ...command]),
  );
}

/** Also checks that a second `up` replaces no task, and that no node created the client's directory. */
export async function underUp(sample: Sample, lab: TestLab): Promise<Observed> {
  const { cwd = ".", files, flags = [], grants, ignore, name, directory = name } = sample;
  const project = new Project(lab, name, files, directory);
  if (grants !== undefined) await project.useDeployer(...grants);
  const words = ["up", ...flags, ...(ignore === undefined ? [] : ["--ignore", ignore])];
  const up = () => project.tsswarm(words, { cwd, env: { ...sample.env, HOST_ADDRESS: lab.address("w1") } });
  linesOf(await up());
  const running = await lab.until((view) => [...view.running()].filter((each) => each.startsWith(`${name}_`)));
  const services = running.map((each) => each.slice(name.length + 1));
  const observed = await observe(sample, services, (service, command) =>
    lab.tsswarm("m1", ["exec", `${name}_${service}.1`, ...command]),
  );
  const tasks = await project.taskIds(...services);
  linesOf(await up());
  assert.deepEqual(await project.taskIds(...services), tasks);
  assert.equal(existsSync(project.clientDir), false);
  return observed;
}

async function observe(
  { checks }: Sample,
  running: readonly string[],
  exec: (service: string, command: readonly string[]) => Promise<Ran>,
): Promise<Observed> {
  assert.deepEqual(running.toSorted(), Object.keys(checks).sort());
  const observed: Observed = {};
  for (const [service, script] of Object.entries(checks))
    observed[service] = linesOf(await exec(service, probe(script)));
  return observed;
}

export function linesOf({ code, stderr, stdout }: Ran): readonly string[] {
  assert.equal(code, 0, stdout + stderr);
  return stdout.trimEnd().split("\n");
}
