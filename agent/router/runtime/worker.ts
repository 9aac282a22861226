// Sends commands to HAProxy's workers.

import { SwarmError, unavailable } from "../../../proto/base/errors.ts";
import { withCause } from "../../../proto/model/users/hidden.ts";
import type { HaproxyProcess } from "../types.ts";

/** A batch must fit the buffer, which is 16 KiB in a worker that an earlier release started. */
const LINE_BYTES_MAX = 8_000;
/** Changes succeed silently, or with one of these lines. */
const SUCCESS = /^(?:|New server registered\.)$/;

export interface ReadableWorker {
  readonly pid: number;
  /** Runs the commands in order, and returns the lines of all responses. Throws Unavailable if the worker is gone. */
  query(commands: readonly string[]): Promise<string[]>;
}

/** The current worker, through its own socket. */
export class Worker implements ReadableWorker {
  readonly pid: number;
  readonly #process: Pick<HaproxyProcess, "worker">;
  readonly #signal: AbortSignal;

  constructor(process: Pick<HaproxyProcess, "worker">, pid: number, signal: AbortSignal) {
    this.pid = pid;
    this.#process = process;
    this.#signal = signal;
  }

  /** Returns the response, whatever it says. */
  send(command: string): Promise<string> {
    return this.#process.worker(command, this.#signal);
  }

  /** Right after a reload, the old worker may still accept connections on the socket. */
  async ownsSocket(): Promise<boolean> {
    return this.#isOwn(await this.send("show info"));
  }

  async query(commands: readonly string[]): Promise<string[]> {
    const responses: string[] = [];
    for (const batch of batches(commands)) responses.push(await this.#sendBatch(batch));
    return responses.join("\n").split("\n");
  }

  /** Throws at the first batch in which a command fails. */
  async change(commands: readonly string[]): Promise<void> {
    for (const batch of batches(commands)) {
      const failure = (await this.#sendBatch(batch)).split("\n").find((line) => !SUCCESS.test(line));
      if (failure !== undefined) throw new SwarmError("Internal", withCause("HAProxy rejected a change", failure));
    }
  }

  /** An empty response could mean success or a lost connection, so a last command shows which worker got to the end. */
  async #sendBatch(batch: string): Promise<string> {
    const response = await this.send(`${batch}show info`);
    const end = response.lastIndexOf("Name: HAProxy\n");
    if (end < 0 || !this.#isOwn(response.slice(end))) throw gone(this.pid);
    return response.slice(0, end);
  }

  #isOwn(info: string): boolean {
    return info.includes(`\nPid: ${this.pid}\n`);
  }
}

/**
 * An old worker can be reached only through the master. Invariant: each line has one command. If a worker is gone, the
 * master never closes a connection with a second one, and after ten such connections it accepts no more.
 */
export function oldWorker(process: Pick<HaproxyProcess, "master">, pid: number, signal: AbortSignal): ReadableWorker {
  return {
    pid,
    query: async (commands) => {
      const responses: string[] = [];
      for (const command of commands) {
        const response = await process.master(`@!${pid} ${command}`, signal);
        if (!response.endsWith("\n") || /^Can't (?:find|connect)/.test(response)) throw gone(pid);
        responses.push(response);
      }
      return responses.join("\n").split("\n");
    },
  };
}

function gone(pid: number): SwarmError {
  return unavailable(`HAProxy's worker ${pid} did not respond`);
}

function* batches(commands: readonly string[]): Generator<string> {
  let batch = "";
  for (const command of commands) {
    if (batch !== "" && batch.length + command.length > LINE_BYTES_MAX) {
      yield batch;
      batch = "";
    }
    batch += `${command}; `;
  }
  if (batch !== "") yield batch;
}
