// Chooses between a registry and its mirrors. The first endpoint that succeeds is used, and recently unreachable ones
// are tried last.

import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { RegistryError } from "./registry-error.ts";
import type { EndpointClient } from "./endpoint-client.ts";
import type { Endpoint } from "./endpoints.ts";
import { type RetryOptions, withRetries } from "./retries.ts";

/** The monotonic time until which each recently unreachable endpoint is tried last. */
export type UnreachableEndpoints = Map<string, number>;

const UNREACHABLE_MS = 60_000;
/** How long the registry has to resolve a tag before a mirror is tried. */
const TAG_MS = 1_000;

type Action<T> = (line: EndpointClient, signal: AbortSignal) => Promise<T>;

export interface SourcesOptions {
  /** Mirrors, then the registry. */
  readonly lines: () => Promise<readonly EndpointClient[]>;
  readonly trying: Omit<RetryOptions, "signal">;
  readonly troubles: UnreachableEndpoints;
  /** Returns a client for each of a mirror's own credentials. */
  readonly authenticated: (mirror: Endpoint, signal: AbortSignal) => Promise<readonly EndpointClient[]>;
  readonly onWarning: (text: string) => void;
}

export class Sources {
  readonly #options: SourcesOptions;
  #lines: Promise<readonly EndpointClient[]> | undefined;

  constructor(options: SourcesOptions) {
    this.#options = options;
  }

  /**
   * Runs `action` on the first endpoint that succeeds. Content comes from mirrors first. Tags are resolved at the
   * registry first, with a short timeout, because it is authoritative. If all fail, throws the registry's error with
   * the mirrors' errors appended.
   */
  async any<T>(of: "copies" | "tag", signal: AbortSignal, action: Action<T>): Promise<T> {
    const { trying, troubles } = this.#options;
    const nowMs = trying.clock.monotonicMs();
    const lines = await abortable(this.#endpoints(), signal);
    const ordered = of === "tag" ? [...lines.slice(-1), ...lines.slice(0, -1)] : lines;
    const isWell = ({ endpoint }: EndpointClient): boolean => (troubles.get(endpoint.name) ?? 0) <= nowMs;
    const well = ordered.filter(isWell);
    const all = [...well, ...ordered.filter((line) => !isWell(line))];
    const faults: { readonly line: EndpointClient; readonly fault: RegistryError }[] = [];
    const queue = all.map((line) => ({ line, isBrief: of === "tag" && line !== all.at(-1) }));
    for (const { line, isBrief } of queue) {
      try {
        // Do not retry while other endpoints remain.
        const isLast = line === (well.at(-1) ?? all.at(-1)) || queue.length > all.length;
        const attempt = { ...trying, signal, ...(isLast ? {} : { tries: 1 }) };
        if (!isBrief) return await withRetries(attempt, () => this.#run(line, signal, action));
        return await this.#briefly(line, signal, (until) =>
          withRetries({ ...attempt, signal: until }, () => this.#run(line, until, action)),
        );
      } catch (error) {
        // The errors collected so far are more useful than the timeout.
        if (faults.length > 0 && isSwarmError(signal.reason, "DeadlineExceeded")) break;
        if (!(error instanceof RegistryError)) throw error;
        if (error.status === 0 && lines.length > 1) troubles.set(line.endpoint.name, nowMs + UNREACHABLE_MS);
        if (isBrief && error.code === "ETIMEDOUT") queue.push({ line, isBrief: false });
        faults.push({ line, fault: error });
      }
    }
    const own = faults.findLast(({ line }) => !line.endpoint.isMirror) ?? faults[0];
    if (own === undefined) throw new Error("no endpoint to query");
    const mirrors = faults.filter((each) => each !== own && each.line.endpoint.isMirror);
    if (mirrors.length === 0) throw own.fault;
    const mirrorErrors = mirrors.map(({ line, fault }) => `; mirror ${line.endpoint.name}: ${fault.message}`);
    const { message, status, code, isTransient } = own.fault;
    throw new RegistryError(message + mirrorErrors.join(""), { status, code, isTransient, cause: own.fault });
  }

  /** A mirror's credentials are looked up only if it denies anonymous access, because that may run a helper. */
  async #run<T>(
    line: EndpointClient,
    signal: AbortSignal,
    action: Action<T>,
    untried?: readonly EndpointClient[],
  ): Promise<T> {
    const { endpoint } = line;
    try {
      return await action(line, signal);
    } catch (error) {
      const isDenied = error instanceof RegistryError && (error.status === 401 || error.status === 403);
      if (!endpoint.isMirror || !isDenied) throw error;
      const [next, ...rest] = untried ?? (await this.#options.authenticated(endpoint, signal));
      if (next !== undefined) return this.#run(next, signal, action, rest);
      const insecure = endpoint.bases[0].protocol === "http:" ? ", and list it as an insecure registry" : "";
      const fix = `if it needs credentials, run 'tsswarm login ${endpoint.name}' as root on this node${insecure}`;
      this.#options.onWarning(`mirror ${endpoint.name} denied access and was skipped: ${fix}`);
      throw error;
    }
  }

  /** Resolved once for all requests. A failure is not cached. */
  #endpoints(): Promise<readonly EndpointClient[]> {
    this.#lines ??= this.#options.lines().catch((error: unknown) => {
      this.#lines = undefined;
      throw error;
    });
    return this.#lines;
  }

  /** Sites with a mirror may block the registry by silently dropping packets. */
  async #briefly<T>(
    line: EndpointClient,
    parent: AbortSignal,
    action: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const { clock } = this.#options.trying;
    const what = `the request to ${line.endpoint.name}`;
    try {
      return await withDeadline({ clock, ms: TAG_MS, what, parent }, action);
    } catch (error) {
      parent.throwIfAborted();
      if (!isSwarmError(error, "DeadlineExceeded")) throw error;
      throw new RegistryError(error.message, { status: 0, code: "ETIMEDOUT", isTransient: true, cause: error });
    }
  }
}
