// Runs a test helper in a child process, in a new or an existing network namespace. Methods are called by name, with
// arguments and results as JSON.

import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";

type Methods = Readonly<Record<string, (argument: never) => unknown>>;

interface Request {
  readonly id: number;
  readonly method: string;
  readonly argument: unknown;
}

interface Answer {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: string;
}

/** The number of pending calls per child. */
const waits = new WeakMap<ChildProcess, number>();

/**
 * The child keeps the test process alive only while a call is pending, so a child left by a failed test exits with it.
 */
export async function waitFor<T>(child: ChildProcess, answer: Promise<T>): Promise<T> {
  waits.set(child, (waits.get(child) ?? 0) + 1);
  child.ref();
  child.channel?.ref();
  try {
    return await answer;
  } finally {
    const left = (waits.get(child) ?? 1) - 1;
    waits.set(child, left);
    if (left === 0) {
      child.unref();
      child.channel?.unref();
    }
  }
}

export class Remote {
  readonly #child: ChildProcess;
  #nextId = 1;

  private constructor(child: ChildProcess) {
    this.#child = child;
  }

  /**
   * `program` is a file that calls `answerCalls`. `netnsOf` is a process whose network namespace it joins, by default a
   * new one.
   */
  static async start(options: {
    readonly program: string;
    readonly netnsOf?: number;
    readonly args?: readonly string[];
  }): Promise<Remote> {
    const { program, netnsOf, args = [] } = options;
    const words = [process.execPath, program, "--answer-calls", ...args];
    const enter = netnsOf === undefined ? ["unshare", "-n"] : ["nsenter", "-t", `${netnsOf}`, "-n"];
    const [command = "", ...rest] = [...enter, ...words];
    const child = spawn(command, rest, { stdio: ["ignore", "inherit", "inherit", "ipc"] });
    child.setMaxListeners(1_000);
    await waitFor(child, once(child, "message"));
    return new Remote(child);
  }

  get pid(): number {
    return this.#child.pid ?? assert.fail("the program has no process");
  }

  get hasEnded(): boolean {
    return this.#child.exitCode !== null || this.#child.signalCode !== null;
  }

  /** Rejects if the method throws or the child has exited. */
  ask(method: string, argument: unknown = {}): Promise<unknown> {
    const answer = new Promise((resolve, reject) => {
      const id = this.#nextId++;
      const settle = (act: () => void): void => {
        this.#child.off("message", hear);
        this.#child.off("exit", ended);
        act();
      };
      const ended = (): void => settle(() => reject(new Error("the program has ended")));
      const hear = (message: unknown): void => {
        const answer = message as Answer;
        if (answer.id !== id) return;
        settle(() => (answer.error === undefined ? resolve(answer.value) : reject(new Error(answer.error))));
      };
      if (this.hasEnded) {
        ended();
        return;
      }
      this.#child.on("message", hear);
      this.#child.once("exit", ended);
      this.#child.send({ id, method, argument } satisfies Request);
    });
    return waitFor(this.#child, answer);
  }

  /** Also destroys its namespace, unless another process is in it. */
  async stop(): Promise<void> {
    if (this.hasEnded) return;
    const ended = once(this.#child, "exit");
    this.#child.kill("SIGKILL");
    await waitFor(this.#child, ended);
  }
}

/** Serves calls from a Remote, if this process was started by one. */
export function answerCalls(methods: Methods): void {
  if (!process.argv.includes("--answer-calls")) return;
  const answer = (message: Answer): void => void process.send?.(message);
  process.on("message", (message) => {
    const { id, method, argument } = message as Request;
    const act = methods[method];
    Promise.resolve()
      .then(() => (act === undefined ? assert.fail(`no method ${method}`) : act(argument as never)))
      .then(
        (value) => answer({ id, value }),
        (error: unknown) =>
          answer({ id, error: error instanceof Error ? (error.stack ?? error.message) : String(error) }),
      );
  });
  process.on("disconnect", () => process.exit());
  answer({ id: 0 });
}
