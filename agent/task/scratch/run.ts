// The task of a `service run --at`: borrows its scratch copies, and runs the command once the service is ready.
// Invariant: the container never outlives its copies or the daemon that watches their space.

import { type Container, type KillWatchdog, type Session, startKillWatchdog } from "../../../native/index.ts";
import { assert } from "../../../proto/base/assert.ts";
import { SwarmError, errorText, preconditionError } from "../../../proto/base/errors.ts";
import type { ScratchRun } from "../../../proto/gen/scratch-runs.ts";
import type { TerminalSize } from "../../../proto/gen/streams.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import type { ReportProgress } from "../../../proto/model/task/status.ts";
import type { ContainerImage, Loan } from "../../container/deps.ts";
import type { HealthCheck } from "../../container/health/config.ts";
import { runHealthCheck } from "../../container/health/probe.ts";
import type { ContainerUnit } from "../../container/unit.ts";
import type { TaskDeps } from "../deps.ts";
import { expandTask } from "../templates.ts";
import { listenersOf } from "./listeners.ts";
import { postgresDefaults } from "./postgres.ts";
import { type StartingService, expectedListener, untilReady } from "./readiness.ts";

const SIGKILL = 9;
/** The exit code of a process that SIGKILL ended. */
const KILLED = 128 + SIGKILL;
/** A command dies with its container, whose exit is reported a little later. */
const EXIT_GRACE_MS = 500;
const OUTPUT_BYTES_MAX = 8_192;

interface ScratchOptions {
  readonly deps: TaskDeps;
  readonly task: NormalizedTask;
  readonly run: ScratchRun;
  /** The PID of a task of the real service, if this node runs one. */
  readonly servicePid: () => number | undefined;
}

interface Creation {
  /** Creates the unit's container with the directory of each copy, by ID. */
  readonly create: (dirs: ReadonlyMap<string, string>) => Promise<HealthCheck | undefined>;
  readonly unit: ContainerUnit;
  readonly image: ContainerImage;
  readonly report: ReportProgress;
}

interface Created {
  readonly container: Container;
  readonly check: HealthCheck | undefined;
  readonly image: ContainerImage;
}

export class ScratchTask {
  readonly #options: ScratchOptions;
  readonly #loans: Loan[] = [];
  /** Aborts once the container has exited or must exit. */
  readonly #ended = new AbortController();
  #watchdog: KillWatchdog | undefined;
  #created: Created | undefined;
  /** Why a copy was recalled. */
  #recall: SwarmError | undefined;
  /** The end of the service's output. */
  #output = Buffer.alloc(0);

  constructor(options: ScratchOptions) {
    this.#options = options;
  }

  /** Whether the client is connected to a command in the container instead of the container's own process. */
  get hasCommand(): boolean {
    return this.#options.run.command !== undefined;
  }

  async create({ create, image, report, unit }: Creation, signal: AbortSignal): Promise<void> {
    const { deps, run } = this.#options;
    try {
      report({ message: "copying the earlier data" });
      const dirs = new Map<string, string>();
      for (const { stagedId } of run.copies) {
        const loan = await (await deps.volumes.scratch()).borrow(stagedId, signal);
        this.#loans.push(loan);
        dirs.set(stagedId, loan.dir);
      }
      const check = await create(dirs);
      assert(unit.existing.kind === "created", "a scratch run has no trial");
      this.#created = { check, image, container: unit.existing.container };
      this.#watchdog = await startKillWatchdog(this.#created.container.pid);
    } catch (error) {
      this.close();
      throw error;
    }
    void this.#supervise(this.#created.container);
  }

  /** Returns the session for the client. `own` is attached to the container, which has started. */
  async enter(own: Session, size: TerminalSize | undefined): Promise<Session> {
    const { run, task } = this.#options;
    const created = this.#created;
    if (run.command === undefined || created === undefined) return this.#checked(own);
    for (const stream of [own.stdout, own.stderr])
      stream.on("error", () => undefined).on("data", (chunk: Buffer) => this.#keepOutput(chunk));
    const { container, image } = created;
    const { signal } = this.#ended;
    try {
      await untilReady(await this.#startingService(created), signal);
    } catch (error) {
      throw await this.#failure(error);
    }
    const { args, dir: cwd, env, tty, user } = run.command;
    const { container: spec, oneOff } = expandTask(task, this.#options.deps.node).spec;
    const defaults = postgresDefaults([...(image.config.config?.Env ?? []), ...spec.env]).filter(
      (entry) => !spec.secrets.some((secret) => entry.startsWith(`${secret.env}=`)),
    );
    const command = { args, cwd, tty, user, size, env: [...defaults, ...env], stdin: oneOff?.stdin === true };
    return this.#checked(await container.exec(command, signal));
  }

  /** Kills the container if it still runs, and returns the copies. */
  close(): void {
    this.#end(new SwarmError("Cancelled", "the task was stopped"), { hasExited: false });
  }

  async #supervise(container: Container): Promise<void> {
    const { signal } = this.#ended;
    const recalled = AbortSignal.any(this.#loans.map((loan) => loan.recalled));
    const kill = (): void => {
      if (signal.aborted) return;
      this.#recall = preconditionError(`the command was stopped: ${errorText(recalled.reason)}`);
      container.kill(SIGKILL, signal).catch(() => this.close());
    };
    if (recalled.aborted) kill();
    recalled.addEventListener("abort", kill, { signal });
    try {
      const { code } = await container.wait(signal);
      this.#end(preconditionError(`the service exited with code ${code}`), { hasExited: true });
    } catch (error) {
      this.#end(error, { hasExited: false });
    }
  }

  #end(reason: unknown, state: { readonly hasExited: boolean }): void {
    if (this.#ended.signal.aborted) return;
    this.#ended.abort(reason);
    this.#watchdog?.end(state);
    for (const loan of this.#loans) loan.giveBack();
  }

  async #startingService({ check, container, image }: Created): Promise<StartingService> {
    const { clock } = this.#options.deps;
    const exposesPort = Object.keys(image.config.config?.ExposedPorts ?? {}).some((port) => !port.endsWith("/udp"));
    const pid = this.#options.servicePid();
    return {
      clock,
      check,
      expected: expectedListener(pid === undefined ? undefined : await listenersOf(pid), { exposesPort }),
      cpuNs: () => container.usage().cpu.totalNs,
      listeners: () => listenersOf(container.pid),
      probe: (probe) => runHealthCheck({ container, check: probe, clock }, this.#ended.signal),
    };
  }

  /** Makes `wait` reject if the command did not exit by itself. */
  #checked(session: Session): Session {
    const wait = async (): Promise<number> => {
      const code = await session.wait();
      if (code === KILLED && this.hasCommand) await this.#untilExitReported();
      if (this.#recall !== undefined || (code !== 0 && this.hasCommand && this.#ended.signal.aborted))
        throw await this.#failure(undefined);
      return code;
    };
    return {
      stdout: session.stdout,
      stderr: session.stderr,
      write: (data) => session.write(data),
      endInput: () => session.endInput(),
      resize: (size) => session.resize(size),
      kill: (number) => session.kill(number),
      close: () => session.close(),
      wait,
    };
  }

  /** The container's exit explains any other error. */
  async #failure(error: unknown): Promise<SwarmError> {
    await this.#untilExitReported();
    if (this.#recall !== undefined) return this.#recall;
    const { signal } = this.#ended;
    const output = this.#output.toString().trimEnd();
    const text = errorText(signal.aborted ? signal.reason : error);
    return preconditionError(output === "" ? text : `${text}\nThe service's last output:\n${output}`);
  }

  async #untilExitReported(): Promise<void> {
    // It rejects when the exit is reported.
    await this.#options.deps.clock.sleep(EXIT_GRACE_MS, this.#ended.signal).catch(() => undefined);
  }

  #keepOutput(chunk: Buffer): void {
    this.#output = Buffer.concat([this.#output, chunk]).subarray(-OUTPUT_BYTES_MAX);
  }
}
