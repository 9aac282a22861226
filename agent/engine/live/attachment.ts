// A client's streams to a container's process. A client can attach before the process starts: input waits for it, and
// no output is missed.

import { PassThrough } from "node:stream";
import type { Session } from "../../../native/index.ts";
import type { Attachment } from "../types.ts";

export interface AttachedOptions {
  /** If false, input is discarded. */
  readonly stdin: boolean;
  /** Closing this input closes the process's stdin. */
  readonly endsInput: boolean;
  readonly onClose: () => void;
}

export class Attached implements Attachment {
  readonly stdout: PassThrough = new PassThrough();
  readonly stderr: PassThrough = new PassThrough();
  readonly #options: AttachedOptions;
  /** Resolves to undefined if the attachment is closed before the process starts. */
  readonly #session = Promise.withResolvers<Session | undefined>();
  #isClosed = false;

  constructor(options: AttachedOptions) {
    this.#options = options;
  }

  connect(session: Session): void {
    if (this.#isClosed) {
      session.close();
      return;
    }
    this.#session.resolve(session);
    session.stdout.pipe(this.stdout);
    session.stderr.pipe(this.stderr);
  }

  async write(data: Uint8Array): Promise<void> {
    if (this.#options.stdin) await (await this.#session.promise)?.write(data);
  }

  endInput(): void {
    if (this.#options.endsInput) void this.#session.promise.then((session) => session?.endInput());
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#options.onClose();
    this.#session.resolve(undefined);
    void this.#session.promise.then((session) => {
      if (session !== undefined) session.close();
      else for (const stream of [this.stdout, this.stderr]) stream.end();
    });
  }
}
