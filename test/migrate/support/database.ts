// Connects to the shop's database from the lab's switch, through the published port of whichever node accepts.

import { randomBytes } from "node:crypto";
import { runProgram } from "../../cluster/support/program.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { clientCommand } from "../../stateful/support/pgbench.ts";
import { NODES, type SwarmLab } from "./swarm-lab.ts";

export const DB_PASSWORD: string = randomBytes(18).toString("hex");
const FLAGS = ["--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--set=ON_ERROR_STOP=1"];

/** One psql command line for each node. Each starts with that node's address, and continues with the others. */
export function psqlCommands({ lab }: SwarmLab): readonly (readonly string[])[] {
  const addresses = NODES.map((node) => lab.address(node));
  return addresses.map((_, first) => [
    ...clientCommand(lab.lab, [...addresses.slice(first), ...addresses.slice(0, first)].join(","), "psql"),
    ...FLAGS,
    `--dbname=password=${DB_PASSWORD} connect_timeout=2`,
  ]);
}

/** Retries until the statements succeed, and returns their rows. */
export function query(swarm: SwarmLab, sql: string): Promise<string> {
  let error = "";
  const attempt = async (): Promise<string | undefined> => {
    for (const psql of psqlCommands(swarm)) {
      const { code, stderr, stdout } = await runProgram([...psql, "--command", sql]);
      if (code === 0) return stdout;
      error = stderr;
    }
    return undefined;
  };
  return eventually(attempt, () => `${sql}: ${error}`, { boundMs: 60_000 });
}

/** Returns the IDs of all rows in ascending order. */
export async function readRowIds(swarm: SwarmLab): Promise<readonly number[]> {
  return (await query(swarm, "SELECT id FROM ledger ORDER BY id")).split("\n").filter(Boolean).map(Number);
}
