// One exec in a running container. Separate calls create it, start it (once) and inspect its exit code.

import { PassThrough, Readable } from "node:stream";
import type { Container, ExecSession } from "../../../native/index.ts";
import { errorText, invalid, preconditionError } from "../../../proto/base/errors.ts";
import { execFailureCode } from "../errors.ts";
import type { Attachment, EngineContainer, EngineExec, ExecConfig, TerminalSize } from "../types.ts";

/** The exit code of a command that died with its container. */
const KILLED = 137;
const CANNOT_RUN = 126;

export interface ExecOptions {
  readonly id: string;
  readonly containerId: string;
  readonly config: ExecConfig;
  /** Throws if the container cannot run commands right now. */
  readonly container: () => Container;
  /** Throws unless the container is running or paused. */
  readonly requireRunning: () => void;
  readonly publish: EngineContainer["publish"];
}

export class Exec implements EngineExec {
  readonly id: string;
  readonly containerId: string;
  readonly config: ExecConfig;
  readonly #options: ExecOptions;
  #isStarted = false;
  #session: ExecSession | undefined;
  #pid = 0;
  #exitCode: number | undefined;
  /** Clients may resize before the exec has started. */
  #size: TerminalSize | undefined;

  constructor(options: ExecOptions) {
    this.#options = options;
    this.id = options.id;
    this.containerId = options.containerId;
    this.config = options.config;
  }

  view(): ReturnType<EngineExec["view"]> {
    return { isRunning: this.#isStarted && this.#exitCode === undefined, exitCode: this.#exitCode, pid: this.#pid };
  }

  async start(options: Parameters<EngineExec["start"]>[0], signal: AbortSignal): Promise<Attachment> {
    const { config, id, publish } = this.#options;
    if (this.#isStarted)
      throw preconditionError(
        `exec command ${id} ${this.#exitCode === undefined ? "is already running" : "has already run"}`,
      );
    const container = this.#options.container();
    this.#isStarted = true;
    publish(`exec_start: ${config.args.join(" ")}`, { execID: id });
    try {
      return this.#follow(
        await container.exec({ ...config, size: options.size ?? config.size, outlivesSession: true }, signal),
      );
    } catch (error) {
      this.#end(execFailureCode(error) ?? CANNOT_RUN);
      signal.throwIfAborted();
      const why = `exec failed: unable to start container process: ${errorText(error)}`;
      if (options.isDetached === true) throw invalid(why);
      return errorAttachment(`${why}\r\n`);
    }
  }

  resize(size: TerminalSize): void {
    this.#options.requireRunning();
    this.#size = size;
    this.#session?.resize(size);
  }

  #follow(session: ExecSession): Attachment {
    this.#session = session;
    this.#pid = session.pid;
    if (this.#size !== undefined) session.resize(this.#size);
    void session.wait().then(
      (code) => this.#end(code),
      () => this.#end(KILLED),
    );
    return {
      stdout: session.stdout.pipe(new PassThrough()),
      stderr: session.stderr.pipe(new PassThrough()),
      write: (data) => session.write(data),
      endInput: () => session.endInput(),
      close: () => {
        session.endInput();
        for (const stream of [session.stdout, session.stderr]) stream.unpipe().resume();
      },
    };
  }

  #end(exitCode: number): void {
    this.#exitCode = exitCode;
    this.#session = undefined;
    this.#options.publish("exec_die", { execID: this.id, exitCode: String(exitCode) });
  }
}

/** An attachment that only prints `text`, for a command that could not be run. */
function errorAttachment(text: string): Attachment {
  const nothing = (): undefined => undefined;
  return {
    stdout: Readable.from([Buffer.from(text)], { objectMode: false }),
    stderr: Readable.from([], { objectMode: false }),
    write: () => Promise.resolve(),
    endInput: nothing,
    close: nothing,
  };
}
