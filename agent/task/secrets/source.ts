// Fetches a task's secrets and configs from the leader, and retries while there is no leader. Nothing is cached.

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

  /**
   * Throws FailedPrecondition if the content is missing. Other errors are retried: a task that is denied access is
   * about to be stopped, which aborts this call.
   */
  async fetch(taskId: string, report: (message: string) => void, signal: AbortSignal): Promise<readonly FileVersion[]> {
    for (;;) {
      let why = "no manager is reachable";
      try {
        if (this.#read !== undefined) return await allOf(this.#read(taskId, signal));
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof AssertionError || isSwarmError(error, "FailedPrecondition")) throw error;
        why = errorText(error);
      }
      report(`waiting for its secrets and configs: ${why}`);
      await this.#clock.sleep(RETRY_MS, signal);
    }
  }
}

async function allOf(stream: AsyncIterable<FileVersion>): Promise<readonly FileVersion[]> {
  const versions: FileVersion[] = [];
  for await (const version of stream) versions.push(version);
  return versions;
}
