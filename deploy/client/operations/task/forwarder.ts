// Keeps a port-forward stream open across task replacements and leader changes, and holds new connections meanwhile.

import type { Socket } from "node:net";
import { abortable, withDeadline } from "../../../../proto/base/abort.ts";
import { errorText, isSwarmError, preconditionError, unavailable } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { isTransient, poll, retry } from "../../follow.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { ForwardStream } from "./forward-stream.ts";
import { type ChooseTask, findTarget } from "./forward-target.ts";

const CHECK_MS = 1_000;
/** How long a connection waits for a task, and how long a replacement may take to listen. */
const WAIT_MS = 30_000;

type Client = Pick<OperationClient, "clock" | "control" | "signal">;

export interface TaskReached {
  readonly kind: "reached";
  /** Its full name. */
  readonly task: string;
}

interface Options {
  readonly ref: string;
  readonly ports: readonly number[];
  readonly onProgress: OnProgress<TaskReached>;
}

export class Forwarder {
  readonly #client: Client;
  readonly #options: Options;
  readonly #choose: ChooseTask;
  #stream: ForwardStream | undefined;
  #taskId: string | undefined;
  #replacedMs = -Infinity;
  /** Resolves after the next successful check. */
  #checked = Promise.withResolvers<undefined>();

  private constructor(client: Client, options: Options, choose: ChooseTask) {
    this.#client = client;
    this.#options = options;
    this.#choose = choose;
  }

  /** Throws unless a task is running and the caller may enter it. */
  static open(client: Client, options: Options): Promise<Forwarder> {
    const attempt = async (): Promise<Forwarder> => {
      const forwarder = new Forwarder(client, options, await findTarget(client, options.ref));
      await forwarder.#check();
      if (forwarder.#stream === undefined) throw forwarder.#noTask();
      return forwarder;
    };
    return retry(client, attempt, { isFirstCall: true, outageMs: WAIT_MS });
  }

  /** Throws when the service is removed, access is denied or the cluster stays unreachable. */
  run(): Promise<never> {
    return poll<unknown, never>(this.#client, { read: () => this.#check(), everyMs: CHECK_MS }, () => {
      this.#checked.resolve(undefined);
      this.#checked = Promise.withResolvers();
      return undefined;
    });
  }

  /** Carries the connection to its end. Rejects if it cannot be established. */
  forward(socket: Socket, port: number): Promise<void> {
    const { clock, signal: parent } = this.#client;
    return withDeadline({ clock, ms: WAIT_MS, what: "waiting for a task", parent }, async (signal) => {
      for (;;) {
        const stream = this.#stream;
        let failure: unknown = this.#noTask();
        try {
          if (stream !== undefined) {
            await stream.forward(socket, port);
            return;
          }
        } catch (error) {
          failure = error;
        }
        // A task that refuses the connection may be stopping, which the next check shows.
        await abortable(this.#checked.promise, signal).catch(() => {
          throw unavailable(`timed out after ${WAIT_MS / 1000} s: ${errorText(failure)}`);
        });
        const isSettled =
          stream !== undefined && stream === this.#stream && clock.monotonicMs() - this.#replacedMs > WAIT_MS;
        if (isSettled && !isTransient(failure)) throw failure;
      }
    });
  }

  async #check(): Promise<void> {
    const { onProgress, ports } = this.#options;
    const task = await this.#choose(this.#taskId);
    if (this.#stream?.signal.aborted === true)
      onProgress({
        kind: "warning",
        message: asWarning(
          "connection-failed",
          `open connections were reset: ${errorText(this.#stream.signal.reason)}`,
        ),
      });
    else if (task?.id === this.#stream?.taskId) return;
    this.#stream?.retire();
    this.#stream = undefined;
    if (task === undefined) return;
    try {
      this.#stream = await ForwardStream.open(this.#client, task.id, ports);
    } catch (error) {
      const hasStopped = isSwarmError(error, "NotFound") || (await this.#choose(task.id))?.id !== task.id;
      throw hasStopped ? unavailable(errorText(error)) : error;
    }
    if (task.id !== (this.#taskId ?? task.id)) this.#replacedMs = this.#client.clock.monotonicMs();
    this.#taskId = task.id;
    onProgress({ kind: "reached", task: `${taskName(task)}.${task.id}` });
  }

  #noTask(): Error {
    const { ref } = this.#options;
    return preconditionError(`${ref} has no running task: see \`tsswarm why ${ref}\``);
  }
}
