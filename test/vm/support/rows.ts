// A PostgreSQL client that inserts rows slowly enough for an emulated server, and records the acknowledged ones.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Ran } from "../../cluster/support/program.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { clientProgram } from "../../stateful/support/postgres-image.ts";
import { PATIENCE_MS } from "./machine.ts";
import type { Wire } from "./network.ts";

const PAUSE_MS = 3000;

interface Server {
  readonly address: string;
  readonly port?: number;
}

interface Row {
  readonly id: number;
  /** A reading of `performance.now`. */
  readonly acknowledgedMs: number;
}

export class Rows {
  readonly acknowledged: Row[] = [];
  readonly failures: string[] = [];
  readonly #net: Wire;
  #lastId = 0;

  constructor(net: Wire) {
    this.#net = net;
  }

  /** Returns whether the server acknowledged the row. */
  async insert(server: Server): Promise<boolean> {
    const id = ++this.#lastId;
    const { code, stderr } = await this.#query(server, `INSERT INTO ledger VALUES (${id}, '')`);
    if (code === 0) this.acknowledged.push({ id, acknowledgedMs: performance.now() });
    else this.failures.push(`${new Date().toISOString()} ${stderr}`);
    return code === 0;
  }

  /** Inserts through the server's published port until `work` ends. */
  async during<T>(server: Server, work: () => Promise<T>): Promise<T> {
    const done = new AbortController();
    const write = async (): Promise<void> => {
      while (!done.signal.aborted) {
        await this.insert(server);
        await sleep(PAUSE_MS);
      }
    };
    const [result] = await Promise.all([work().finally(() => done.abort()), write()]);
    return result;
  }

  /** Waits until the database responds. */
  stored(server: Server): Promise<ReadonlySet<number>> {
    return eventually(
      async () => {
        const { code, stdout } = await this.#query(server, "SELECT id FROM ledger");
        return code === 0 ? new Set(stdout.split("\n").map(Number)) : undefined;
      },
      () => "the database responds",
      { boundMs: PATIENCE_MS, stepMs: PAUSE_MS },
    );
  }

  /** The acknowledged rows that the server lacks, oldest first. */
  async lost(server: Server): Promise<readonly Row[]> {
    assert.notEqual(this.acknowledged.length, 0);
    const stored = await this.stored(server);
    return this.acknowledged.filter(({ id }) => !stored.has(id));
  }

  async assertNoneLost(server: Server): Promise<void> {
    assert.deepEqual(await this.lost(server), []);
  }

  #query({ address, port = 5432 }: Server, sql: string): Promise<Ran> {
    const url = `postgres://postgres@${address}:${port}`;
    return this.#net.run(["timeout", "30", clientProgram("psql"), "-XAtc", sql, url]);
  }
}
