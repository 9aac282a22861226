// Decides where each container's log is stored, and in which format. The directory that has the log is the record of
// its format, which never changes:
//
//   <state>/logs/ID/ID-json.log           Docker's JSON, in Docker's layout. Containers may mount it, so no secrets.
//   <state>/forwarded-logs/ID/output.log  text, for the journald and syslog drivers
//   <container's directory>/output.log    text, for the local and redis drivers and for older releases

import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { type LogOptions, checkLogAttrs, readExitFile } from "../../../native/index.ts";
import { type MetricFamily, counter } from "../../../proto/model/monitoring/metrics.ts";
import { type LoggedContainer, jsonAttributes } from "../../../proto/model/task/log-attributes.ts";
import { type LogFields, REDIS_DRIVER, logConfigOf, logLimits } from "../../../proto/model/task/log-driver.ts";
import { LOG_FILE } from "../files.ts";
import { writeLogAttributes } from "./attributes.ts";
import { collectorOf } from "./collector.ts";
import { type ForwarderOptions, LogForwarder } from "./forwarder.ts";

export interface ContainerLogsOptions extends Omit<ForwarderOptions, "dir"> {
  readonly stateDir: string;
}

interface Located {
  readonly id: string;
  /** The container's directory. */
  readonly dir: string;
}

/** Discards the output, without rotation. */
export const DISCARD_LOG: LogOptions = { path: "/dev/null", maxBytes: 0, maxFiles: 1 };

export class ContainerLogs {
  readonly #options: ContainerLogsOptions;
  readonly #forwarder: LogForwarder;
  /** The IDs in each of the two directories. */
  readonly #json: Set<string>;
  readonly #forwarded: Set<string>;

  private constructor(options: ContainerLogsOptions) {
    const { stateDir } = options;
    this.#options = options;
    this.#forwarder = new LogForwarder({ ...options, dir: join(stateDir, "forwarded-logs") });
    this.#json = idsIn(this.#jsonDir(""));
    this.#forwarded = idsIn(this.#forwarder.dirOf(""));
  }

  static open(options: ContainerLogsOptions): ContainerLogs {
    return new ContainerLogs(options);
  }

  /** Resumes forwarding, and removes the logs of containers that are in none of these parent directories. */
  async recover(parents: readonly string[]): Promise<void> {
    for (const id of [...this.#json, ...this.#forwarded]) {
      const dir = parents.map((parent) => join(parent, id)).find((each) => existsSync(each));
      if (this.#forwarded.has(id)) await this.#forwarder.resume(id);
      // After a downgrade, an older release continues a log in the container's directory.
      if (dir === undefined || existsSync(join(dir, LOG_FILE))) await this.remove(id);
      else if (this.#forwarded.has(id) && readExitFile(join(dir, "exit.json")) !== undefined) this.ended(id);
    }
  }

  /** The current log file. It can change until the container first starts. */
  pathOf({ dir, id }: Located): string {
    return this.#json.has(id) ? join(this.#jsonDir(id), `${id}-json.log`) : join(this.dirOf(id) ?? dir, LOG_FILE);
  }

  /** The log's own directory, or undefined if the log is in the container's. */
  dirOf(id: string): string | undefined {
    if (this.#json.has(id)) return this.#jsonDir(id);
    return this.#forwarded.has(id) ? this.#forwarder.dirOf(id) : undefined;
  }

  /** Prepares the log for a run. Throws InvalidArgument for unusable options. */
  async prepare(
    container: LoggedContainer & Located,
    spec: LogFields & { readonly tty: boolean },
  ): Promise<LogOptions> {
    const { dir, id } = container;
    const limits = logLimits(spec);
    if (limits === undefined) return DISCARD_LOG;
    const config = logConfigOf(spec);
    const isText = config.driver === "local" || config.driver === REDIS_DRIVER;
    if (isText || existsSync(join(dir, LOG_FILE))) return { path: join(dir, LOG_FILE), ...limits };
    const attrs = jsonAttributes(config.options, container, (warning) =>
      this.#options.logger.warn(warning, { container: id }),
    );
    checkLogAttrs(attrs);
    await writeLogAttributes(dir, attrs);
    const collector = collectorOf(config, container);
    if (collector !== undefined) {
      this.#forwarded.add(id);
      return { path: join(await this.#forwarder.begin(id, collector), LOG_FILE), ...limits };
    }
    this.#json.add(id);
    const path = this.pathOf(container);
    // Round trips through the thread pool would delay each start by more than these calls take.
    mkdirSync(this.#jsonDir(id), { recursive: true, mode: 0o750 });
    writeFileSync(join(this.#jsonDir(id), "config.v2.json"), this.#description(container, spec), { mode: 0o640 });
    return { path, ...limits, json: { attrs } };
  }

  /** Signals that the container has stopped writing. */
  ended(id: string): void {
    this.#forwarder.end(id);
  }

  /** Idempotent. A log in the container's directory is removed with that. */
  async remove(id: string): Promise<void> {
    if (this.#json.has(id)) await rm(this.#jsonDir(id), { recursive: true, force: true });
    this.#json.delete(id);
    if (this.#forwarded.delete(id)) await this.#forwarder.remove(id);
  }

  metrics(): readonly MetricFamily[] {
    const dropped = Object.entries(this.#forwarder.droppedLines).map(([driver, value]) => ({
      labels: { driver },
      value,
    }));
    return [counter("tsswarm_log_dropped_lines_total", "Log lines that never reached their collector.", dropped)];
  }

  #jsonDir(id: string): string {
    return join(this.#options.stateDir, "logs", id);
  }

  /** The part of Docker's config.v2.json that log shippers use to name a container. */
  #description(container: LoggedContainer & Located, { tty }: { readonly tty: boolean }): string {
    const { id, imageId, imageName, labels, name } = container;
    return JSON.stringify({
      ID: id,
      Name: `/${name}`,
      Image: imageId,
      LogPath: this.pathOf(container),
      Config: { Image: imageName, Labels: labels, Tty: tty },
    });
  }
}

function idsIn(dir: string): Set<string> {
  mkdirSync(dir, { recursive: true, mode: 0o750 });
  return new Set(readdirSync(dir).filter((name) => /^[0-9a-f]{64}$/.test(name)));
}
