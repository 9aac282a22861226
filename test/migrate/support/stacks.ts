// Deploys the stacks `shop` and `edge` to Docker. The database has no constraint but runs on w2, and w1 has a stale copy
// of its volume.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { all } from "../../../deploy/migrate/hosts.ts";
import { runProgram } from "../../cluster/support/program.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { DB_PASSWORD, query } from "./database.ts";
import { loadImages } from "./images.ts";
import { DOCKER_MANAGER, NODES, type SwarmLab } from "./swarm-lab.ts";

/** By their names in Docker. */
export const SECRETS: { readonly shop_db_password: string; readonly edge_key: Buffer } = {
  shop_db_password: DB_PASSWORD,
  edge_key: randomBytes(3000),
};
/** The content of the config `shop_site`, with which every page starts. */
export const SITE = "shop é\n";
/** The only row of the stale volume. The real one does not have it. */
export const STALE_ROW_ID = -1;
const RUNNING = ["edge_proxy 3/3", "shop_db 1/1", "shop_seed 0/1 (1/1 completed)", "shop_web 3/3 (max 1 per node)"];

export async function deployStacks(swarm: SwarmLab): Promise<void> {
  const FILES = swarm.lab.scratch;
  const deploy = async (stack: string): Promise<void> => {
    const args = ["stack", "deploy", "--resolve-image=never", "-c", join(import.meta.dirname, `${stack}.yml`), stack];
    const { code, stderr } = await swarm.dockerd(DOCKER_MANAGER).docker(args, { env: { FILES } });
    assert.equal(code, 0, stderr);
  };
  mkdirSync(`${FILES}/seed`);
  for (const [name, content] of Object.entries({ db_password: DB_PASSWORD, edge_key: SECRETS.edge_key, site: SITE }))
    writeFileSync(join(FILES, name), content, { mode: 0o600 });
  await loadImages(swarm);
  await swarm.docker(DOCKER_MANAGER, "network", "create", "--driver", "overlay", "proxy");
  await swarm.docker(DOCKER_MANAGER, "secret", "create", "edge_key", `${FILES}/edge_key`);
  await all(NODES, (node) => swarm.docker(DOCKER_MANAGER, "node", "update", "--label-add", "edge=true", node));
  await withDbOnW2(swarm, () => deploy("shop"));
  await deploy("edge");
  await createTableAndStaleCopy(swarm);
  await untilDockerServes(swarm);
}

/**
 * Runs an action that makes Docker schedule a new database task, such as a reboot of w2. Docker would choose any node,
 * so the others are paused until the task is assigned.
 */
export async function withDbOnW2(swarm: SwarmLab, action: () => Promise<void>): Promise<void> {
  const setOthers = (availability: string) =>
    all(["m1", "w1"], (node) => swarm.docker(DOCKER_MANAGER, "node", "update", "--availability", availability, node));
  const tasks = () => swarm.docker(DOCKER_MANAGER, "node", "ps", "--quiet", "--filter", "name=shop_db", "w2");
  const before = await tasks();
  await setOthers("pause");
  try {
    await action();
    await eventually(
      async () => (await tasks()).split("\n").some((id) => !before.includes(id)) || undefined,
      () => "Docker assigns a new database task to w2",
    );
  } finally {
    await setOthers("active");
  }
}

/** Waits until all of Docker's tasks run, every proxy resolves all web tasks, and every node serves both ports. */
export async function untilDockerServes(swarm: SwarmLab): Promise<void> {
  let seen = "";
  const until = (check: () => Promise<boolean>) =>
    eventually(
      async () => (await check()) || undefined,
      () => `Docker serves the stacks: ${seen}`,
      { stepMs: 250 },
    );
  await until(async () => {
    seen = await swarm.docker(DOCKER_MANAGER, "service", "ls", "--format", "{{.Name}} {{.Replicas}}");
    return RUNNING.every((line) => seen.split("\n").includes(line));
  });
  // Docker shuffles its DNS answers, so 30 requests reach all three tasks, and any address that is left of an old one.
  for (const node of NODES)
    await until(async () => {
      const urls = [":8080/", ":8081/?[1-30]"].map((rest) => `http://${swarm.lab.address(node)}${rest}`);
      const { code, stderr, stdout } = await swarm.lab.on("m1", ["curl", "-fsS", "--fail-early", "-m1", ...urls]);
      seen = `${node}: ${stdout.slice(-200)}${stderr}`;
      return code === 0 && new Set(stdout.match(/^web docker .*/gm)).size === NODES.length;
    });
}

/** Returns how often the job has run, in either cluster. */
export function seedRuns(swarm: SwarmLab): number {
  return readFileSync(`${swarm.lab.scratch}/seed/runs`, "utf8").split("\n").length - 1;
}

/** The stale copy is a working database, so a task that gets it starts without an error. */
async function createTableAndStaleCopy(swarm: SwarmLab): Promise<void> {
  await query(swarm, `CREATE TABLE ledger (id integer PRIMARY KEY); INSERT INTO ledger VALUES (${STALE_ROW_ID})`);
  await swarm.docker("w1", "volume", "create", "--label", "com.docker.stack.namespace=shop", "shop_data");
  const dirOn = (node: string): string => `${swarm.dockerDir(node)}/data/volumes/shop_data/_data`;
  // The server is idle, so the copy is consistent.
  const { code, stderr } = await runProgram(["cp", "-aT", dirOn("w2"), dirOn("w1")]);
  assert.equal(code, 0, stderr);
  rmSync(`${dirOn("w1")}/postmaster.pid`);
  await query(swarm, "DELETE FROM ledger");
}
