// Runs restic, confined, with limits on its time, its output and how many run at once, and handles repository locks.

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { type ConfinedExit, findProgram, startConfined } from "../../../native/index.ts";
import { Backoff } from "../../../proto/base/backoff.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, preconditionError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { BackupRepository } from "../../../proto/gen/backup-specs.ts";
import { REHEARSAL_WRITES_NOTHING } from "../../../proto/model/recovery.ts";
import { hasCause, repositoryError, resticFailure, stoppedFailure } from "./failure.ts";
import { type Environment, type Invocation, checkRepository, resticProgram, scratchFiles } from "./program.ts";
import { type Limits, supervise } from "./supervise.ts";
import { type RunDirs, Workspace } from "./workspace.ts";

const OUTPUT_BYTES_MAX = 64 * 2 ** 20;
/** Each takes about 60 MiB to derive its key. Transfers are not counted: the job runner limits them. */
const SHORT_RUNS_MAX = 4;
/** For calls that transfer no file data. A listing reads about 1 KiB for each backup. */
export const SHORT: Limits = { stallMs: 60_000, progressBytes: 2 ** 15 };
/** Well under the 30 minutes after which others consider a lock stale, which a stalled restic cannot refresh. */
export const LONG: Limits = { stallMs: 600_000, progressBytes: 2 ** 20 };

export interface ResticOptions {
  /** For the cache and temporary files. */
  readonly dir: string;
  /** A directory in memory, for the few small files that a run needs when the disk is full. */
  readonly memoryDir?: string;
  /** Only its proxy settings are used. */
  readonly environment: Environment;
  readonly clock: Clock;
  readonly random: Random;
  /** For tests. They default to the restic on the PATH, and to each command's own limits. */
  readonly path?: string;
  readonly limits?: Limits;
}

export interface Command extends Invocation {
  readonly limits: Limits;
  /** How long to keep trying while the repository is locked. By default, only stale locks are removed. */
  readonly lockWaitMs?: number;
  /** Receives the reason before each pause for a lock. */
  readonly onWaiting?: ((reason: string) => void) | undefined;
  /** Receives all error output, of which only the end is returned. */
  readonly onErrors?: (text: string) => void;
  readonly input?: string;
  /** Files to provide in the root directory, by name. */
  readonly files?: Readonly<Record<string, Iterable<Uint8Array> | string>>;
  /** Receives the output, which is then not returned. If it throws, restic is stopped. A promise pauses the output. */
  readonly onOutput?: (chunk: Buffer) => unknown;
  readonly onWritten?: (bytes: number) => void;
  /** Exit statuses besides 0 that the caller handles. */
  readonly accepts?: readonly number[];
}

export interface Outcome extends ConfinedExit {
  readonly stdout: string;
}

/** A repository, and the program that reaches it. */
export interface Remote {
  readonly restic: Restic;
  readonly repository: BackupRepository;
}

export class Restic {
  readonly options: ResticOptions;
  readonly #workspace: Workspace;
  readonly #shortRuns: Semaphore = new Semaphore(SHORT_RUNS_MAX);

  constructor(options: ResticOptions) {
    this.options = options;
    this.#workspace = new Workspace(options.dir);
  }

  async run(repository: BackupRepository, command: Command, signal: AbortSignal): Promise<Outcome> {
    const { clock, random } = this.options;
    checkRepository(repository);
    const untilMs = clock.monotonicMs() + (command.lockWaitMs ?? 0);
    const backoff = new Backoff({ firstMs: 2_000, maxMs: 30_000, random });
    for (let isFirst = true; ; isFirst = false) {
      try {
        return await this.#queued(repository, command, signal);
      } catch (error) {
        if (!hasCause(error, "busy") || (!isFirst && clock.monotonicMs() >= untilMs)) throw error;
        if (!isFirst) command.onWaiting?.(errorText(error));
      }
      if (!isFirst) await clock.sleep(backoff.nextMs(), signal);
      await this.#queued(repository, { args: ["unlock"], access: "write", limits: SHORT }, signal);
    }
  }

  /** Runs a short, read-only command that prints JSON. */
  async query(repository: BackupRepository, args: readonly string[], signal: AbortSignal): Promise<unknown> {
    const { stdout } = await this.run(repository, { args: ["--json", ...args], access: "read", limits: SHORT }, signal);
    return parseOutput(repository, stdout);
  }

  #queued(repository: BackupRepository, command: Command, signal: AbortSignal): Promise<Outcome> {
    // A stream, such as an image's layer, may be too large for memory.
    const isSmall = Object.values(command.files ?? {}).every((content) => typeof content === "string");
    const memoryDir = isSmall ? this.options.memoryDir : undefined;
    const once = (): Promise<Outcome> =>
      this.#workspace.use((dirs) => this.#once({ repository, command, dirs }, signal), memoryDir);
    return command.limits === SHORT ? this.#shortRuns.run(once, signal) : once();
  }

  async #once(
    run: { readonly repository: BackupRepository; readonly command: Command; readonly dirs: RunDirs },
    signal: AbortSignal,
  ): Promise<Outcome> {
    const { command, dirs, repository } = run;
    const { clock, environment, limits = command.limits, path = findProgram("restic"), random } = this.options;
    if (repository.readOnly === true && command.access === "write") throw preconditionError(REHEARSAL_WRITES_NOTHING);
    if (path === undefined) throw preconditionError("restic is not installed on this node; install the package restic");
    const mounts = [...(command.mounts ?? [])];
    for (const [name, content] of Object.entries(command.files ?? {})) {
      await writeFile(join(dirs.scratch, name), content, { mode: 0o600 });
      mounts.push({ source: join(dirs.scratch, name), target: `/${name}` });
    }
    for (const [name, content] of Object.entries(scratchFiles(repository)))
      await writeFile(join(dirs.scratch, name), content, { mode: 0o600 });
    // restic considers a lock stale if it has restic's own host name and a PID that restic cannot see, which in a PID
    // namespace is any. With a host name that is never reused, only a lock's age counts.
    const hostname = `tsswarm-${Buffer.from(random.bytes(8)).toString("hex")}`;
    const program = { ...resticProgram(repository, { ...command, mounts }, { ...dirs, environment }), path, hostname };
    const chunks: Buffer[] = [];
    let bytes = 0;
    const collect = (chunk: Buffer): void => {
      bytes += chunk.length;
      if (bytes <= OUTPUT_BYTES_MAX) chunks.push(chunk);
      else throw repositoryError(repository, { code: "ResourceExhausted", text: TOO_MUCH });
    };
    const exit = await supervise(
      (kill) => startConfined(program, kill),
      {
        clock,
        limits,
        input: command.input,
        onOutput: command.onOutput ?? collect,
        onWritten: command.onWritten,
        onErrors: command.onErrors,
        failure: (stopped) => stoppedFailure(repository, stopped),
      },
      signal,
    );
    if (exit.code !== 0 && command.accepts?.includes(exit.code) !== true) throw resticFailure(repository, exit);
    return { ...exit, stdout: Buffer.concat(chunks).toString() };
  }
}

const TOO_MUCH = "restic's output is too large; remove old backups with 'restic forget'";

export function parseOutput(repository: BackupRepository, text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw repositoryError(repository, { code: "Internal", text: "restic's output is not valid JSON" });
  }
}
