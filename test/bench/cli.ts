// Compares whole CLI processes, including the launcher, with `node -e 0` in interleaved rounds. `service ls` is also
// compared with the docker on the PATH, if there is one, on the same daemon.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { join } from "node:path";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import type { Bench } from "./main.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { inTurns } from "./support/interleave.ts";
import type { BenchRow } from "./support/row.ts";
import { run } from "./support/run.ts";

const TSSWARM = join(BIN_DIR, "tsswarm");
const SERVICES = 10;
const RUNS = 61;
/** `prints` is checked first, because completion succeeds even without a daemon. */
const COMMANDS = [
  { what: "service ls", words: ["service", "ls"], prints: /web1/ },
  { what: "ps", words: ["ps"], prints: /web1/ },
  { what: "status", words: ["status", "--all"], prints: /Everything is all right/ },
  { what: "node ls", words: ["node", "ls"], prints: /Leader/ },
  { what: "completion of subcommands", words: ["__complete", "service", ""], prints: /^scale/m },
  { what: "completion of flags", words: ["__complete", "service", "create", "--"], prints: /^--replicas/m },
  { what: "completion of service names", words: ["__complete", "service", "rm", ""], prints: /^web1/m },
  { what: "completion of container names", words: ["__complete", "logs", ""], prints: /^web1/m },
];

export const bench: Bench = (signal) =>
  BenchLab.with({ name: "cli", workers: 0 }, (lab) => measure(lab, signal), signal);

async function measure(lab: BenchLab, signal: AbortSignal): Promise<readonly BenchRow[]> {
  await lab.timeService({ name: "web0", replicas: 1 }, signal);
  const names = Array.from({ length: SERVICES - 1 }, (_, index) => `web${index + 1}`);
  await lab.copy("web0", names, signal);
  const { socket, runDir } = labNodePaths(lab.lab.name, "m1");
  // Variables such as NODE_OPTIONS could slow both sides, which would improve the ratio.
  const env = {
    PATH: process.env["PATH"],
    HOME: runDir,
    TSSWARM_HOST: `unix://${socket}`,
    DOCKER_HOST: `unix://${socket}.api`,
  };
  const timed = (command: readonly string[]) => (): Promise<number> => run(command, { env }, signal);
  const rows: BenchRow[] = [];
  for (const { what, words, prints } of COMMANDS) {
    assert.match(execFileSync(TSSWARM, words, { env, encoding: "utf8" }), prints);
    const rivals = [timed([TSSWARM, ...words]), timed([process.execPath, "-e", "0"])];
    rows.push(await inTurns({ what, peer_name: "node -e 0", runs: RUNS }, rivals));
  }
  if (spawnSync("docker", ["--version"], { env }).status !== 0) return rows;
  const rivals = [TSSWARM, "docker"].map((program) => timed([program, "service", "ls"]));
  return [
    ...rows,
    await inTurns({ what: "service ls, with Docker's CLI as the peer", peer_name: "docker", runs: RUNS }, rivals),
  ];
}
