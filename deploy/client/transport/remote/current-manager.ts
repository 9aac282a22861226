// The manager that a command uses, and its replacement when an upload fails because of it.

import { errorText, hasReason, isSwarmError } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { UploadOptions } from "../transports.ts";
import { isTemporary } from "./failover.ts";
import type { Link } from "./link.ts";

interface Options {
  readonly endpoints: readonly string[];
  /** Connects to the first of the endpoints that is usable. */
  readonly open: (endpoints: readonly string[]) => Promise<Link>;
  readonly warn: (text: WarningText) => void;
  readonly signal: AbortSignal;
}

type Fault = "full" | "gone";

export class CurrentManager {
  readonly #options: Options;
  #endpoints: readonly string[];
  #movesLeft: number;
  #link: Promise<Link> | undefined;
  #ready: Link | undefined;

  constructor(options: Options) {
    this.#options = options;
    this.#endpoints = options.endpoints;
    this.#movesLeft = options.endpoints.length;
  }

  /** The link, if it is open. */
  get ready(): Link | undefined {
    return this.#ready;
  }

  /** Connects once, or again after that has failed. */
  link(): Promise<Link> {
    return (this.#link ??= this.#options.open(this.#endpoints).then(
      (link) => (this.#ready = link),
      (error: unknown) => {
        this.#link = undefined;
        throw error;
      },
    ));
  }

  /** See `Transports.upload`. Throws the last failure of `send` if no other manager is usable. */
  async upload<T>(send: () => Promise<T>, { isForNode = false }: UploadOptions = {}): Promise<T> {
    for (;;) {
      const used = await this.link();
      try {
        return await send();
      } catch (error) {
        const fault = this.#options.signal.aborted ? undefined : faultOf(error);
        if (fault === undefined || (fault === "full" && isForNode)) throw error;
        // Uploads that fail together share one move.
        if (this.#ready === used) this.#link = this.#move(used, { fault, error });
        if ((await this.link()) === used) throw error;
      }
    }
  }

  /** Resolves with `from` if there is no other choice. */
  async #move(from: Link, { error, fault }: { readonly fault: Fault; readonly error: unknown }): Promise<Link> {
    const others = this.#endpoints.filter((url) => url !== from.peer);
    // A lost connection may only have been interrupted, and one TLS endpoint may stand for several managers.
    const endpoints = fault === "full" ? others : [...others, from.peer];
    if (endpoints.length === 0 || this.#movesLeft === 0) return from;
    this.#movesLeft -= 1;
    this.#ready = undefined;
    // The upload's own error says more than the failure to find another manager.
    const to = await this.#options.open(endpoints).catch(() => from);
    if (to !== from) {
      this.#endpoints = endpoints;
      const why = `The upload to ${from.peer} failed: ${errorText(error)}`;
      this.#options.warn(asWarning("manager-skipped", `WARNING: using ${to.peer}. ${why}`));
    }
    return (this.#ready = to);
  }
}

/** Also checks the causes, because a build wraps its errors. A daemon that stops cancels its calls. */
function faultOf(error: unknown): Fault | undefined {
  if (!isSwarmError(error)) return undefined;
  if (hasReason(error, "no-space")) return "full";
  const isGone = isSwarmError(error, "Unavailable", "DeadlineExceeded", "Cancelled") || isTemporary(error);
  return isGone ? "gone" : faultOf((error as Error).cause);
}
