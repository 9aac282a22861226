// Connects a client to the streams of a container or an exec, with backpressure in both directions.

import type { Attachment } from "../../../../agent/index.ts";
import { aborted } from "../../../../proto/base/abort.ts";
import { Semaphore } from "../../../../proto/base/semaphore.ts";
import { Queue } from "../../../../proto/base/queue.ts";
import type { DetachKeys } from "../../../docker/json/detach-keys.ts";
import type { Output } from "../server/response.ts";

export interface AttachSessionOptions {
  readonly stdin: boolean;
  readonly stdout: boolean;
  readonly stderr: boolean;
  /** Set only with a TTY. */
  readonly keys: DetachKeys | undefined;
  /** End the session when the client's input ends. The process's stdin stays open, so it would never react to EOF. */
  readonly endsWithInput: boolean;
  readonly onDetach: () => void;
}

export class AttachSession {
  readonly #attachment: Attachment;
  readonly #options: AttachSessionOptions;
  readonly #signal: AbortSignal;
  readonly #output = new Queue<Output>(1);
  /** The queue allows one producer at a time. */
  readonly #turn = new Semaphore(1);

  /** The attachment is closed when the signal aborts. */
  constructor(attachment: Attachment, options: AttachSessionOptions, signal: AbortSignal) {
    this.#attachment = attachment;
    this.#options = options;
    this.#signal = signal;
    void aborted(signal).then(() => {
      this.#output.end();
      attachment.close();
    });
  }

  /** Ends when the process's output ends or the client detaches. */
  talk(input: AsyncIterable<Uint8Array>): AsyncIterable<Output> {
    const fail = (error: unknown): void => this.#output.end({ error });
    Promise.all([this.#forwardOutput("stdout"), this.#forwardOutput("stderr")]).then(() => this.#output.end(), fail);
    this.#forwardInput(input).catch(fail);
    return this.#output;
  }

  async #forwardOutput(stream: "stdout" | "stderr"): Promise<void> {
    for await (const data of this.#attachment[stream] as AsyncIterable<Buffer>)
      if (this.#options[stream])
        await this.#turn.run(() => this.#output.put({ stream, data }, this.#signal), this.#signal);
  }

  async #forwardInput(input: AsyncIterable<Uint8Array>): Promise<void> {
    const { stdin, keys, endsWithInput, onDetach } = this.#options;
    for await (const typed of input) {
      if (!stdin) continue;
      const { passed, isDetached } = keys?.take(typed) ?? { passed: typed, isDetached: false };
      // A process that has closed stdin may still produce output.
      if (passed.length > 0) await this.#attachment.write(passed).catch(() => undefined);
      if (isDetached) {
        onDetach();
        this.#output.end();
        return;
      }
    }
    if (!stdin) return;
    this.#attachment.endInput();
    if (endsWithInput) this.#output.end();
  }
}
