// psql and a 1 GB pg_dump through port-forward, to a server on the loopback address of a task behind NAT.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { daemonPid } from "../../deploy/lab/process.ts";
import { openLaptop } from "../cluster/support/laptop.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { type ClientProgram, IMAGE_CHANGES, clientProgram, postgresArchive } from "./support/postgres-image.ts";

const ROWS = 10_000;
/** 102,400 bytes, which the server stores compressed. */
const PAYLOAD = "repeat(md5(id::text), 3200)";
const GROWTH_MIB_MAX = 150;
const DUMP_MS = 600_000;

const lab = await openTestLab({ name: "pgfwd", topology: "sites", workers: 1 });
const client = (name: ClientProgram): string => `${clientProgram(name)} -h 127.0.0.1 -U postgres`;

function memoryMib(pid: number | undefined, field: "VmRSS" | "VmHWM"): number {
  return Math.round(
    Number(new RegExp(`${field}:\\s+(\\d+)`).exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) / 1024,
  );
}

test("a 1 GB dump arrives intact and with bounded memory, although its reader stalls", async (t) => {
  writeFileSync(`${lab.scratch}/postgres.tar`, postgresArchive());
  await lab.run(
    "import",
    ...IMAGE_CHANGES.map((change) => `--change=${change}`),
    `${lab.scratch}/postgres.tar`,
    "pg:1",
  );
  const health = ["--health-cmd=pg_isready -h 127.0.0.1", "--health-start-period=2m", "--health-start-interval=500ms"];
  await lab.create("shop_db", "--constraint=node.role==worker", ...health, "pg:1", "--listen_addresses=127.0.0.1");
  await lab.untilRunning("shop_db", 1);
  const dev = await openLaptop(lab, "m1", "dev", "--role=admin");
  const forward = dev.start("tsswarm port-forward shop_db 5432");
  t.after(() => forward.child.kill());
  await forward.until(/Forwarding/);
  const sql = (query: string): Promise<string> => dev.ok(`${client("psql")} -XAtc "${query}"`, DUMP_MS);
  await sql(`INSERT INTO ledger SELECT id, ${PAYLOAD} FROM generate_series(1, ${ROWS}) id`);
  const direct = `nsenter -n -t ${(await lab.untilRunning("shop_db", 1))[0]?.status.container?.pid}`;
  // Newer versions of pg_dump write a random key.
  const checksum = "grep -v '^.\\(un\\)\\?restrict' | cksum";
  const expected = await dev.ok(`${direct} ${client("pg_dump")} | ${checksum}`, DUMP_MS);
  assert.ok(Number(expected.split(" ")[1]) > 1e9, expected);

  const pids = Object.entries({ m1: daemonPid(lab.lab, "m1"), w1: daemonPid(lab.lab, "w1"), cli: forward.child.pid });
  // Resets the peak.
  for (const [, pid] of pids) writeFileSync(`/proc/${pid}/clear_refs`, "5");
  const before = pids.map(([name, pid]) => ({ name, pid, mib: memoryMib(pid, "VmRSS") }));
  const startedMs = performance.now();
  const stall = `sleep 5; ${client("psql")} -XAtc "SELECT count(*) FROM ledger"`;
  assert.equal(await dev.ok(`${client("pg_dump")} | { ${stall}; ${checksum}; }`, DUMP_MS), `${ROWS}\n${expected}`);
  t.diagnostic(`${Math.round((performance.now() - startedMs) / 1000)} s, including the stall`);
  for (const { mib, name, pid } of before) {
    const peak = memoryMib(pid, "VmHWM");
    t.diagnostic(`${name}: ${mib} MiB before, ${peak} MiB at most`);
    assert.ok(peak - mib < GROWTH_MIB_MAX, name);
  }
  forward.child.kill("SIGINT");
  assert.equal(await forward.exited, 0);
});
