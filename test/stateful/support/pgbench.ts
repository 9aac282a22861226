// pgbench's standard workload, and a check that a copy of its database is consistent.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { type Lab, switchNamespace } from "../../../deploy/lab/lab.ts";
import { runProgram } from "../../cluster/support/program.ts";
import { type ClientProgram, clientProgram } from "./postgres-image.ts";

/** Every transaction adds the same amount to each of these tables. */
export const SUMS = `SELECT (SELECT sum(abalance) FROM pgbench_accounts), (SELECT sum(tbalance) FROM pgbench_tellers),
  (SELECT sum(bbalance) FROM pgbench_branches), sum(delta), count(*) FROM pgbench_history`;

/** The command line of a client on the lab's switch. `host` is an address, or the directory of a socket. */
export function clientCommand(lab: Lab, host: string, program: ClientProgram): readonly string[] {
  const settings = ["PGCONNECT_TIMEOUT=5", "PGSSLMODE=disable", "PGUSER=postgres", `PGHOST=${host}`];
  const onSwitch = ["nsenter", `--net=/run/netns/${switchNamespace(lab.name)}`, "--"];
  return [...onSwitch, "env", "-i", ...settings, clientProgram(program)];
}

export async function initializePgbench(lab: Lab, host: string, scale: number): Promise<void> {
  await output([...clientCommand(lab, host, "pgbench"), "--initialize", "--quiet", `--scale=${scale}`]);
}

/** Starts four clients. The returned function stops them, and returns their errors if they had stopped early. */
export function startPgbench(lab: Lab, host: string, flags: readonly string[] = []): () => Promise<string | undefined> {
  const [program = "", ...words] = clientCommand(lab, host, "pgbench");
  const pgbench = spawn(program, [...words, "--client=4", "--no-vacuum", "--time=1800", ...flags]);
  const closed = once(pgbench, "close");
  let errors = "";
  pgbench.stderr.setEncoding("utf8").on("data", (text: string) => (errors += text));
  return async () => {
    const hasFailed = pgbench.exitCode !== null || errors !== "";
    pgbench.kill("SIGKILL");
    await closed;
    return hasFailed ? errors : undefined;
  };
}

/** Fails unless the balances agree. Returns the number of committed transactions. */
export async function checkedTransactions(lab: Lab, host: string): Promise<number> {
  return consistentCount(await output([...clientCommand(lab, host, "psql"), "--no-psqlrc", "-At", "--command", SUMS]));
}

/** Like `checkedTransactions`, for the output of `SUMS`. */
export function consistentCount(row: string): number {
  const [accounts, tellers, branches, history, count] = row.trim().split("|").map(Number);
  assert.deepEqual([accounts, tellers, branches], [history, history, history], "the balances differ");
  return count ?? NaN;
}

/** Checks every table and index, and that each row is in its indexes. */
export async function amcheck(lab: Lab, host: string): Promise<void> {
  assert.equal(await output([...clientCommand(lab, host, "psql"), "-XAtc", "SHOW data_checksums"]), "on\n");
  const checks = ["--install-missing", "--heapallindexed", "--parent-check"];
  await output([...clientCommand(lab, host, "pg_amcheck"), ...checks, "postgres"]);
}

async function output(words: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await runProgram(words);
  assert.ok(code === 0, `${words.join(" ")} exited with ${code}:\n${stdout}${stderr}`);
  return stdout;
}
