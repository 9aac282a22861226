// A PostgreSQL client that inserts rows slowly enough for an emulated server, and records the acknowledged ones.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { Ran } from "../../cluster/support/program.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { clientProgram } from "../../stateful/support/postgres-image.ts";
import { type Machine, PATIENCE_MS } from "./machine.ts";
import type { Wire } from "./network.ts";

const PAUSE_MS = 3000;

export class Rows {
  readonly acknowledged: number[] = [];
  readonly failures: string[] = [];
  readonly #net: Wire;
  #lastId = 0;

  constructor(net: Wire) {
    this.#net = net;
  }

  /** Inserts through the machine's published port until `work` ends. */
  async during<T>(machine: Machine, work: () => Promise<T>): Promise<T> {
    const done = new AbortController();
    const write = async (): Promise<void> => {
      while (!done.signal.aborted) {
        const id = ++this.#lastId;
        const { code, stderr } = await this.#query(machine, `INSERT INTO ledger VALUES (${id}, '')`);
        if (code === 0) this.acknowledged.push(id);
        else this.failures.push(`${new Date().toISOString()} ${stderr}`);
        await sleep(PAUSE_MS);
      }
    };
    const [result] = await Promise.all([work().finally(() => done.abort()), write()]);
    return result;
  }

  /** Waits until the database responds. */
  stored(machine: Machine): Promise<ReadonlySet<number>> {
    return eventually(
      async () => {
        const { code, stdout } = await this.#query(machine, "SELECT id FROM ledger");
        return code === 0 ? new Set(stdout.split("\n").map(Number)) : undefined;
      },
      () => "the database responds",
      { boundMs: PATIENCE_MS, stepMs: PAUSE_MS },
    );
  }

  async assertNoneLost(machine: Machine): Promise<void> {
    assert.notEqual(this.acknowledged.length, 0);
    const stored = await this.stored(machine);
    const lost = this.acknowledged.filter((id) => !stored.has(id));
    assert.deepEqual(lost, []);
  }

  #query({ address }: Machine, sql: string): Promise<Ran> {
    return this.#net.run(["timeout", "30", clientProgram("psql"), "-XAtc", sql, `postgres://postgres@${address}`]);
  }
}
