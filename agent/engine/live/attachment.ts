// Somebody's streams to a container's program. They may be there before the program is: input waits for it, and no output is missed.

import { PassThrough } from "node:stream";
import type { Session } from "../../../native/index.ts";
import type { Attachment } from "../types.ts";

export interface AttachedOptions {
  /** Without it, input is dropped. */
  readonly stdin: boolean;
  /** The end of this input is the end of the program's. */
  readonly endsInput: boolean;
  readonly onClose: () => void;
}

export class Attached implements Attachment {
  readonly stdout: PassThrough = new PassThrough();
  readonly stderr: PassThrough = new PassThrough();
  readonly #options: AttachedOptions;
  /** Undefined: it was closed before there was a program. */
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
