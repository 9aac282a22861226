// The database's client: it inserts numbered rows without a break and records those that the server acknowledged.
// It runs psql on the lab's switch, outside every node, and connects to the published port of each node in turn.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import type { Lab } from "../../../deploy/lab/lab.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { runProgram } from "../../cluster/support/program.ts";
import { amcheck, clientCommand } from "./pgbench.ts";

/** Inserts per connection, for each writer. One stays with a server as long as it answers; the other finds a new server early. */
const INSERTS_PER_CONNECTION = [Infinity, 25];
const INSERT_PAUSE_MS = 40;
const RECONNECT_PAUSE_MS = 400;
/** A timeout is needed because a powered-off server never closes its connections. */
const ANSWER_MS_MAX = 4_000;
const READ_MS_MAX = 20_000;
const PSQL_FLAGS = ["--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--set=ON_ERROR_STOP=1"];

export class Ledger {
  readonly #lab: Lab;
  /** In the order of their acknowledgement. */
  readonly #acknowledged: number[] = [];
  #writers: readonly Promise<void>[] = [];
  #isWriting = false;
  #lastId = 0;
  #connections = 0;
  #lastError = "";
  #acknowledgedAtMs: number | undefined;
  #longestPauseMs = 0;

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  get count(): number {
    return this.#acknowledged.length;
  }

  start(): void {
    this.#isWriting = true;
    this.#writers = INSERTS_PER_CONNECTION.map(async (inserts) => {
      while (this.#isWriting) if (!(await this.#insert(inserts))) await sleep(RECONNECT_PAUSE_MS);
    });
  }

  async stop(): Promise<void> {
    this.#isWriting = false;
    await Promise.all(this.#writers);
  }

  /** Waits for the acknowledgement of an insert that is sent after this call. */
  async untilWritable(): Promise<void> {
    const sent = this.#lastId;
    await eventually(
      () => ((this.#acknowledged.at(-1) ?? 0) > sent ? true : undefined),
      () => `the database accepts writes; psql said: ${this.#lastError}`,
    );
  }

  /** Fails unless the table has every row that was acknowledged before this call, with its content. */
  async verify(): Promise<void> {
    const expected = [...this.#acknowledged];
    const { stdout } = await eventually(
      async () => {
        const query = ["--command", "SELECT id, payload FROM ledger"];
        const ran = await runProgram(["timeout", `${READ_MS_MAX / 1000}`, ...this.#psql(), ...PSQL_FLAGS, ...query]);
        if (ran.code === 0) return ran;
        this.#lastError = ran.stderr;
        return undefined;
      },
      () => `the table can be read; psql said: ${this.#lastError}`,
      { stepMs: RECONNECT_PAUSE_MS },
    );
    const rows = new Set(stdout.split("\n"));
    const lost = expected.filter((id) => !rows.has(`${id}|${payloadOf(id)}`));
    assert.ok(
      lost.length === 0,
      `${lost.length} of ${expected.length} acknowledged rows are lost (first id ${lost[0]}, last id ${lost.at(-1)})`,
    );
  }

  /** Deletes every row, but still expects the acknowledged ones. */
  async truncate(): Promise<void> {
    const { code, stderr } = await runProgram([...this.#psql(), ...PSQL_FLAGS, "--command", "TRUNCATE ledger"]);
    assert.equal(code, 0, stderr);
  }

  amcheck(): Promise<void> {
    return amcheck(this.#lab, this.#nextAddress());
  }

  /** The longest time without an acknowledgement since the previous call. */
  takeLongestPauseMs(): number {
    const longest = this.#longestPauseMs;
    this.#longestPauseMs = 0;
    return longest;
  }

  /** Inserts over one connection, one transaction per row. Returns false if the connection failed. */
  async #insert(count: number): Promise<boolean> {
    const [program = "", ...words] = this.#psql();
    const psql = spawn(program, [...words, ...PSQL_FLAGS]);
    const closed = once(psql, "close");
    psql.stderr.setEncoding("utf8").on("data", (text: string) => (this.#lastError = text));
    // If psql exits, that shows as a missing answer.
    psql.stdin.on("error", () => undefined);
    const answers = createInterface({ input: psql.stdout })[Symbol.asyncIterator]();
    try {
      for (let done = 0; done < count && this.#isWriting; done += 1) {
        const id = (this.#lastId += 1);
        psql.stdin.write(`INSERT INTO ledger VALUES (${id}, '${payloadOf(id)}') RETURNING id;\n`);
        const timer = setTimeout(() => psql.kill("SIGKILL"), ANSWER_MS_MAX);
        const answer = await answers.next();
        clearTimeout(timer);
        if (answer.value !== `${id}`) return false;
        this.#acknowledged.push(id);
        const nowMs = performance.now();
        this.#longestPauseMs = Math.max(this.#longestPauseMs, nowMs - (this.#acknowledgedAtMs ?? nowMs));
        this.#acknowledgedAtMs = nowMs;
        await sleep(INSERT_PAUSE_MS);
      }
      return true;
    } finally {
      psql.kill("SIGKILL");
      await closed;
    }
  }

  /** The command line of a client that connects through the next node. */
  #psql(): readonly string[] {
    return clientCommand(this.#lab, this.#nextAddress(), "psql");
  }

  #nextAddress(): string {
    const { nodes } = this.#lab;
    return nodes[(this.#connections += 1) % nodes.length]?.address ?? "";
  }
}

function payloadOf(id: number): string {
  return createHash("sha256").update(`${id}`).digest("hex");
}
