// Connects the container of a `service run` to its client, which may reconnect.
// Invariant: the container starts only after a client has connected to this very task. A task that replaces it, or that
// comes from a restored backup, therefore never runs the command again.

import type { Session } from "../../native/index.ts";
import { abortable, childSignal } from "../../proto/base/abort.ts";
import { errorText } from "../../proto/base/errors.ts";
import { signalNumber } from "../../proto/base/signals.ts";
import type { RunOpen, StreamFrame } from "../../proto/gen/streams.ts";
import { RUN_FAILED } from "../../proto/model/service/one-off.ts";
import { ResumableStream, streamLost } from "../../proto/rpc/resumable-stream.ts";
import type { ContainerUnit } from "../container/unit.ts";
import { execFailureCode } from "../engine/errors.ts";
import type { ScratchTask } from "./scratch/run.ts";
import { serveSession } from "./streams.ts";

/** How long the command waits for a client that does not read its output. */
const STALL_TIMEOUT_MS = 86_400_000;

export class OneOffRelay {
  readonly #unit: ContainerUnit;
  readonly #scratch: ScratchTask | undefined;
  readonly #stream = new ResumableStream();
  readonly #client = Promise.withResolvers<RunOpen>();
  readonly #started = Promise.withResolvers<Session>();
  readonly #closed = new AbortController();
  /** An earlier daemon started the container, so some of its output may be missing. */
  readonly #isAdopted: boolean;
  #isStopped = false;
  /** The command that a scratch run has started in the container. */
  #command: Session | undefined;

  constructor(unit: ContainerUnit, scratch?: ScratchTask) {
    this.#scratch = scratch;
    this.#unit = unit;
    this.#isAdopted = !["none", "half", "created"].includes(unit.existing.kind);
    // It rejects only after `close`, when no client can connect.
    this.#relay().catch(() => undefined);
  }

  /** Waits for the client, and attaches to the container before it starts. */
  async start(signal: AbortSignal): Promise<void> {
    const { existing } = this.#unit;
    if (existing.kind !== "created") return this.#unit.lost();
    const { container } = existing;
    const { resumes, size } = await abortable(this.#client.promise, signal);
    // A power failure can erase the record of the first container.
    if (resumes) throw streamLost();
    const session = await container.attach({ stdin: true, stallTimeoutMs: STALL_TIMEOUT_MS }, signal);
    try {
      if (size !== undefined) container.resize(size);
      await this.#unit.start(signal);
    } catch (error) {
      session.close();
      throw error;
    }
    this.#started.resolve(this.#scratch?.enter(session, size) ?? session);
  }

  failedToStart(error: unknown): void {
    this.#started.reject(error);
  }

  /** A command that exits cleanly on its stop signal has still not done its work. */
  stopping(): void {
    this.#isStopped = true;
  }

  /** Serves one connection of the client. */
  async *serve(open: RunOpen, input: AsyncIterable<StreamFrame>, signal: AbortSignal): AsyncGenerator<StreamFrame> {
    if (this.#isAdopted) throw streamLost();
    using connection = childSignal(AbortSignal.any([signal, this.#closed.signal]));
    this.#client.resolve(open);
    this.#receive(input, connection.signal).catch((error: unknown) => connection.abort(error));
    for await (const message of this.#stream.outgoing(connection.signal)) {
      yield message;
      if (message.frame?.$case === "exit") return;
    }
    connection.signal.throwIfAborted();
  }

  close(): void {
    this.#closed.abort(streamLost());
    this.#stream.end();
  }

  async #receive(input: AsyncIterable<StreamFrame>, signal: AbortSignal): Promise<void> {
    for await (const { frame } of this.#stream.incoming(input, signal)) {
      const { existing } = this.#unit;
      const number = frame?.$case === "signal" ? signalNumber(frame.value) : undefined;
      if (number === undefined || existing.kind !== "running") continue;
      if (this.#command === undefined) await existing.container.kill(number, signal);
      else this.#command.kill(number);
    }
  }

  async #relay(): Promise<void> {
    const { signal } = this.#closed;
    const fail = async (message: string, code: number): Promise<void> => {
      await this.#stream.put({ frame: { $case: "stderr", value: Buffer.from(`tsswarm: ${message}\n`) } }, signal);
      await this.#stream.put({ frame: { $case: "exit", value: { code } } }, signal);
    };
    try {
      const session = await this.#started.promise;
      if (this.#scratch?.hasCommand === true) this.#command = session;
      for await (const { frame } of serveSession(session, this.#stream.read(), signal)) {
        if (frame?.$case === "exit" && this.#isStopped)
          await fail("the task was stopped before the command had finished", frame.value.code || RUN_FAILED);
        else await this.#stream.put({ frame }, signal);
      }
    } catch (error) {
      signal.throwIfAborted();
      await fail(errorText(error), execFailureCode(error) ?? RUN_FAILED);
    }
  }
}
