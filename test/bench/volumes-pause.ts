// Measures how long a move interrupts a PostgreSQL database under pgbench, next to a restart of its task.

import { setTimeout as sleep } from "node:timers/promises";
import { Ledger } from "../stateful/support/ledger.ts";
import { checkedTransactions, initializePgbench, startPgbench } from "../stateful/support/pgbench.ts";
import { DATA_DIR } from "../stateful/support/postgres-image.ts";
import type { Bench } from "./main.ts";
import { BenchLab } from "./support/bench-lab.ts";
import { inTurns } from "./support/interleave.ts";
import { importPostgres } from "./support/postgres.ts";
import type { BenchRow } from "./support/row.ts";

/** With the write-ahead log, the volume holds about 300 MB. */
const SCALE = 12;
const LOAD_MS = 3_000;
const RUNS = 5;

export const bench: Bench = async (signal) => [
  await measure({ engine: "rsync", options: "" }, signal),
  await measure({ engine: "btrfs", options: ",volume-opt=size=2G" }, signal),
];

function measure(kind: { readonly engine: string; readonly options: string }, signal: AbortSignal): Promise<BenchRow> {
  const body = async (bench: BenchLab): Promise<BenchRow> => {
    const { lab } = bench;
    const host = lab.nodes[0]?.address ?? "";
    await startDatabase(bench, kind.options, signal);
    await initializePgbench(lab, host, SCALE);
    const ledger = new Ledger(lab);
    const pauseOf = async (words: readonly string[]): Promise<number> => {
      const stop = startPgbench(lab, host);
      try {
        await sleep(LOAD_MS, undefined, { signal });
        ledger.takeLongestPauseMs();
        await bench.tsswarm(words, signal);
        await ledger.untilWritable();
        return ledger.takeLongestPauseMs();
      } finally {
        await stop();
      }
    };
    ledger.start();
    try {
      const what = `longest pause in writes during a move with ${kind.engine}`;
      const row = await inTurns({ what, peer_name: "restart", runs: RUNS }, [
        (round) => pauseOf(["volume", "move", "data", round % 2 === 0 ? "w2" : "w1"]),
        () => pauseOf(["service", "update", "--force", "db"]),
      ]);
      await ledger.verify();
      await checkedTransactions(lab, host);
      return row;
    } finally {
      await ledger.stop();
    }
  };
  return BenchLab.with({ name: "vpa", workers: 2 }, body, signal);
}

async function startDatabase(bench: BenchLab, options: string, signal: AbortSignal): Promise<void> {
  const create = [
    ...["service", "create", "--name", "db", "--constraint", "node.hostname==w1"],
    ...["--mount", `source=data,target=${DATA_DIR}${options}`, ...(await importPostgres(bench, signal))],
    ...["-c", "max_wal_size=160MB"],
  ];
  await bench.tsswarm(create, signal);
  await bench.tsswarm(["service", "update", "--constraint-rm", "node.hostname==w1", "db"], signal);
}
