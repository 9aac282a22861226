// Sends commands to one HAProxy worker through the master socket.

import { SwarmError } from "../../../proto/base/errors.ts";
import type { HaproxyProcess } from "../types.ts";

/** A line must fit HAProxy's 16 KiB buffer. Version 2.6 drops a longer one without a message. */
const LINE_BYTES_MAX = 8_000;
/** Changes succeed silently, or with one of these lines. */
const SUCCESS = /^(?:|New server registered\.)$/;

export class Worker {
  readonly pid: number;
  readonly #process: Pick<HaproxyProcess, "master">;
  readonly #signal: AbortSignal;

  constructor(process: Pick<HaproxyProcess, "master">, pid: number, signal: AbortSignal) {
    this.pid = pid;
    this.#process = process;
    this.#signal = signal;
  }

  /** Returns the response, whatever it says. */
  send(command: string): Promise<string> {
    return this.#process.master(`@!${this.pid} ${command}`, this.#signal);
  }

  /** Runs the commands in order, and returns the lines of all responses. Throws if the worker exits meanwhile. */
  async query(commands: readonly string[]): Promise<string[]> {
    const responses: string[] = [];
    for (const batch of this.#batches(commands)) responses.push(await this.#sendBatch(batch));
    return responses.join("\n").split("\n");
  }

  /** Throws at the first batch in which a command fails. */
  async change(commands: readonly string[]): Promise<void> {
    for (const batch of this.#batches(commands)) {
      const failure = (await this.#sendBatch(batch)).split("\n").find((line) => !SUCCESS.test(line));
      if (failure !== undefined) throw new SwarmError("Internal", `HAProxy rejected a change: ${failure}`);
    }
  }

  /** An empty response could mean success or a lost connection, so a last command with a known response follows. */
  async #sendBatch(batch: string): Promise<string> {
    const response = await this.#process.master(`${batch}@!${this.pid} show cli level`, this.#signal);
    const end = /(?:^|\n)admin\n+$/.exec(response.slice(-16));
    if (end === null) throw new SwarmError("Unavailable", `HAProxy's worker ${this.pid} did not respond`);
    return response.slice(0, -end[0].length);
  }

  *#batches(commands: readonly string[]): Generator<string> {
    let batch = "";
    for (const command of commands) {
      if (batch !== "" && batch.length + command.length > LINE_BYTES_MAX) {
        yield batch;
        batch = "";
      }
      batch += `@!${this.pid} ${command}; `;
    }
    if (batch !== "") yield batch;
  }
}
