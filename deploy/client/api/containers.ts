// Calls for the containers of the daemon's node and their execs. `ref` is a container's name, ID or ID prefix.

import { unavailable } from "../../../proto/base/errors.ts";
import type { WarningText } from "../../../proto/base/warning.ts";
import type { Filter } from "../../../proto/gen/control.ts";
import { END_FRAME_HEADER } from "../../docker/json/end-frame.ts";
import type {
  ChangedPath,
  ContainerDetails,
  ContainerStats,
  ContainerSummary,
  PathStat,
  Responses,
} from "../../docker/json/responses.ts";
import type { Call, HttpTransport, Route } from "../transport/http.ts";
import { type Hijacked, hijacked } from "../transport/hijacked.ts";
import { daemonError } from "../errors.ts";
import { OWN_FORM, type TimeRange, containerRef, filtersQuery } from "./query.ts";

export type { Hijacked };

/** Undefined means the daemon's default. */
type Options<T> = { readonly [Key in keyof T]?: T[Key] | undefined };
type Bytes = AsyncIterable<Buffer>;

export type StateChange = "start" | "stop" | "restart" | "kill" | "pause" | "unpause";
export type StopOptions = Options<{ signal: string; timeoutSeconds: number }>;

export interface TerminalSize {
  readonly rows: number;
  readonly columns: number;
}

export class ContainerClient {
  readonly #http: HttpTransport;

  constructor(http: HttpTransport) {
    this.#http = http;
  }

  /** For calls whose outcome must be known: they get a few seconds to finish after Ctrl-C. */
  patient(): ContainerClient {
    return new ContainerClient(this.#http.patient());
  }

  list({
    filters,
    ...query
  }: Options<{ all: boolean; limit: number; size: boolean; filters: readonly Filter[] }>): Promise<
    readonly ContainerSummary[]
  > {
    return this.#http.call("GET /containers/json", { query: { ...query, filters: filtersQuery(filters) } });
  }

  async inspect(ref: string): Promise<ContainerDetails> {
    return this.#http.call("GET /containers/{ref}/json", on(ref));
  }

  /** `body` is a container configuration in Docker's JSON. */
  create(
    body: object,
    query: Options<{ name: string; platform: string }>,
  ): Promise<Responses["POST /containers/create"]> {
    return this.#http.call("POST /containers/create", { body, query });
  }

  /** Returns warnings. */
  async start(ref: string): Promise<readonly WarningText[]> {
    const answers = await Array.fromAsync(await this.#http.lines("POST /containers/{ref}/start", on(ref, OWN_FORM)));
    return answers.flatMap(({ Warnings }) => Warnings ?? []);
  }

  async changeState(ref: string, change: StateChange, { signal, timeoutSeconds }: StopOptions = {}): Promise<void> {
    await this.#http.send(`POST /containers/{ref}/${change}`, on(ref, { signal, t: timeoutSeconds }));
  }

  /** Changes resource limits or the restart policy. Returns warnings. */
  async update(ref: string, body: object): Promise<readonly WarningText[]> {
    return (await this.#http.call("POST /containers/{ref}/update", { ...on(ref), body })).Warnings ?? [];
  }

  async rename(ref: string, name: string): Promise<void> {
    await this.#http.send("POST /containers/{ref}/rename", on(ref, { name }));
  }

  async remove(ref: string, { force, volumes }: Options<{ force: boolean; volumes: boolean }>): Promise<void> {
    await this.#http.send("DELETE /containers/{ref}", on(ref, { force, v: volumes }));
  }

  prune(filters: readonly Filter[]): Promise<Responses["POST /containers/prune"]> {
    return this.#http.call("POST /containers/prune", { query: { filters: filtersQuery(filters) } });
  }

  /** Resolves once the daemon is watching, so that the caller can start the container without missing its exit. */
  async wait(
    ref: string,
    condition?: "not-running" | "next-exit" | "removed",
  ): Promise<{ readonly exitCode: () => Promise<number> }> {
    const results = await this.#http.lines("POST /containers/{ref}/wait", on(ref, { condition }));
    return { exitCode: () => exitCodeOf(results) };
  }

  async attach(
    ref: string,
    query: Options<{ stdin: boolean; stdout: boolean; stderr: boolean; detachKeys: string }>,
  ): Promise<Hijacked> {
    return this.#streams("POST /containers/{ref}/attach", on(ref, { stream: true, ...query }));
  }

  async resize(ref: string, { columns, rows }: TerminalSize): Promise<void> {
    await this.#http.send("POST /containers/{ref}/resize", on(ref, { h: rows, w: columns }));
  }

  /** The output is in Docker's frames unless the container has a TTY. */
  async logs(
    ref: string,
    query: Options<TimeRange & { details: boolean; follow: boolean; tail: string; timestamps: boolean }>,
  ): Promise<Bytes> {
    return this.#http.stream("GET /containers/{ref}/logs", on(ref, { ...query, stdout: true, stderr: true }));
  }

  async stats(ref: string): Promise<ContainerStats> {
    return this.#http.call("GET /containers/{ref}/stats", on(ref, { stream: 0, "one-shot": true }));
  }

  async top(ref: string, psArgs: string): Promise<Responses["GET /containers/{ref}/top"]> {
    return this.#http.call("GET /containers/{ref}/top", on(ref, { ps_args: psArgs }));
  }

  async changes(ref: string): Promise<readonly ChangedPath[]> {
    return (await this.#http.call("GET /containers/{ref}/changes", on(ref))) ?? [];
  }

  /** Returns the new image's ID. */
  async commit(
    container: string,
    {
      pause,
      ...rest
    }: Options<{
      repo: string;
      tag: string;
      author: string;
      changes: readonly string[];
      comment: string;
      pause: boolean;
    }>,
  ): Promise<string> {
    return (await this.#http.call("POST /commit", { query: { container, ...rest, pause: pause?.toString() } })).Id;
  }

  async export(ref: string): Promise<Bytes> {
    return this.#http.stream("GET /containers/{ref}/export", on(ref));
  }

  async statPath(ref: string, path: string): Promise<PathStat> {
    const header = await this.#http.header("HEAD /containers/{ref}/archive", {
      ...on(ref, { path }),
      name: "x-docker-container-path-stat",
    });
    return JSON.parse(Buffer.from(header, "base64").toString()) as PathStat;
  }

  async readArchive(ref: string, path: string): Promise<Bytes> {
    return this.#http.stream("GET /containers/{ref}/archive", on(ref, { path }));
  }

  /** Never replaces a directory with a file, or a file with a directory. */
  async writeArchive(
    ref: string,
    {
      archive,
      keepOwners,
      path,
    }: { readonly path: string; readonly archive: AsyncIterable<Uint8Array>; readonly keepOwners: boolean },
  ): Promise<void> {
    const query = { path, noOverwriteDirNonDir: true, copyUIDGID: keepOwners };
    await this.#http.send("PUT /containers/{ref}/archive", { ...on(ref, query), archive });
  }

  /** Returns the exec's ID. */
  async createExec(ref: string, body: object): Promise<string> {
    return (await this.#http.call("POST /containers/{ref}/exec", { ...on(ref), body })).Id;
  }

  startDetachedExec(id: string, body: object): Promise<void> {
    return this.#http.send("POST /exec/{ref}/start", { ref: id, body });
  }

  startExec(id: string, body: object): Promise<Hijacked> {
    return this.#streams("POST /exec/{ref}/start", { ref: id, body });
  }

  resizeExec(id: string, { columns, rows }: TerminalSize): Promise<void> {
    return this.#http.send("POST /exec/{ref}/resize", { ref: id, query: { h: rows, w: columns } });
  }

  /** Returns null while the exec is running. */
  async execExitCode(id: string): Promise<number | null> {
    return (await this.#http.call("GET /exec/{ref}/json", { ref: id })).ExitCode;
  }

  async #streams(route: Route, call: Call): Promise<Hijacked> {
    const { headers, socket } = await this.#http.upgrade(route, call, { [END_FRAME_HEADER]: "1" });
    return { ...hijacked(socket), marksEnd: headers[END_FRAME_HEADER] === "1" };
  }
}

function on(ref: string, query: Call["query"] = {}): Call {
  return { ref: containerRef(ref), query };
}

async function exitCodeOf(results: AsyncIterable<Responses["POST /containers/{ref}/wait"]>): Promise<number> {
  const [result] = await Array.fromAsync(results);
  if (result === undefined) throw unavailable("the connection to the daemon was lost before the container exited");
  const message = result.Error?.Message ?? "";
  if (message !== "") throw daemonError("FailedPrecondition", message);
  return result.StatusCode;
}

/** The container's name without the slash. The other names, such as "/app/store", come from links. */
export function ownName({ Names }: ContainerSummary): string {
  return Names.find((name) => name.lastIndexOf("/") === 0)?.slice(1) ?? "";
}
