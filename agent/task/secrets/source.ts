// Fetches a task's secrets and configs from the leader, and retries while there is no leader. Nothing is cached.

import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, isSwarmError, unavailable } from "../../../proto/base/errors.ts";
import { retry } from "../../../proto/base/retry.ts";
import type { FileVersion } from "../../../proto/gen/objects.ts";
import type { ReportProgress } from "../../../proto/model/task/status.ts";
import { withCause } from "../../../proto/model/users/hidden.ts";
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
  fetch(taskId: string, report: ReportProgress, signal: AbortSignal): Promise<readonly FileVersion[]> {
    const retryIf = (error: unknown): boolean => !isSwarmError(error, "FailedPrecondition");
    const onRetry = (error: unknown): void =>
      report({ message: withCause("waiting for its secrets and configs", errorText(error)) });
    return retry({ clock: this.#clock, signal, delay: RETRY_MS, retryIf, onRetry }, () => {
      if (this.#read === undefined) throw unavailable("no manager is reachable");
      return allOf(this.#read(taskId, signal));
    });
  }
}

async function allOf(stream: AsyncIterable<FileVersion>): Promise<readonly FileVersion[]> {
  const versions: FileVersion[] = [];
  for await (const version of stream) versions.push(version);
  return versions;
}
