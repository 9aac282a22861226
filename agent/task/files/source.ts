// Asks the leader for the secrets and configs of a task, and waits while there is none. Nothing is kept here.

import { AssertionError } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { FileVersion } from "../../../proto/gen/objects.ts";
import type { ReadTaskFiles } from "../../exec/executor.ts";

const RETRY_MS = 500;

export class FileSource {
  readonly #clock: Clock;
  #read: ReadTaskFiles | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  connect(read: ReadTaskFiles | undefined): void {
    this.#read = read;
  }

  /** Throws FailedPrecondition for a content that is not there. A task that is refused is about to be told to stop, which aborts this. */
  async fetch(taskId: string, say: (message: string) => void, signal: AbortSignal): Promise<readonly FileVersion[]> {
    for (;;) {
      let why = "no manager is reached";
      try {
        if (this.#read !== undefined) return await allOf(this.#read(taskId, signal));
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof AssertionError || isSwarmError(error, "FailedPrecondition")) throw error;
        why = errorText(error);
      }
      say(`waiting for its secrets and configs: ${why}`);
      await this.#clock.sleep(RETRY_MS, signal);
    }
  }
}

async function allOf(stream: AsyncIterable<FileVersion>): Promise<readonly FileVersion[]> {
  const versions: FileVersion[] = [];
  for await (const version of stream) versions.push(version);
  return versions;
}
