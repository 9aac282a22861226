// Checks whether one task accepts routers' connections, and redirects them if it listens on another of its addresses.

import type { Listener, NetworkWorker } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { stripPrefixLength } from "../../../proto/base/ip.ts";
import type { ClosedPorts } from "../../../proto/gen/route-specs.ts";
import { tcpListeners } from "../tcp-listeners.ts";
import { NamespaceClient } from "../mesh/namespace-client.ts";
import { probeHost } from "../path/probe-path.ts";
import type { TaskNetworkState } from "../request.ts";
import { redirectMessages, replyRule } from "./redirect.ts";

export interface PortProbeOptions {
  readonly worker: NetworkWorker;
  readonly clock: Clock;
  readonly network: () => TaskNetworkState | undefined;
}

export class PortProbe {
  readonly #options: PortProbeOptions;
  /** These get no more connections while their listener stays, because programs log empty ones. */
  #accepted: ReadonlySet<number> = new Set();
  #redirects: ReadonlyMap<number, string> = new Map();

  constructor(options: PortProbeOptions) {
    this.#options = options;
  }

  /** Returns those of `ports` that are closed, or undefined while a restarted daemon lacks the task's networks. */
  async check(ports: readonly number[], signal: AbortSignal): Promise<ClosedPorts | undefined> {
    const task = this.#options.network();
    const cidr = task?.attachments.find(({ network }) => network.ingress)?.addresses[0];
    if (task === undefined || cidr === undefined) return undefined;
    const ingress = stripPrefixLength(cidr);
    const listeners = await tcpListeners(this.#options.worker, task.pid);
    const listens = (port: number, addresses: readonly string[]): boolean =>
      listeners.some((each) => each.port === port && addresses.includes(each.address));
    const reached = (port: number): readonly string[] => ["0.0.0.0", this.#redirects.get(port) ?? ingress];
    const own = task.addresses.map(stripPrefixLength).filter((address) => !address.includes(":"));
    const strays = listeners.filter(
      ({ address, port }) => ports.includes(port) && own.includes(address) && !listens(port, reached(port)),
    );
    if (strays.length > 0) await this.#redirect(task.pid, ingress, strays);
    const results = await Promise.all(
      ports.map(async (port) => {
        const isListening = listens(port, ["::", ...reached(port)]);
        if (isListening && this.#accepted.has(port)) return true;
        const { answered, error } = await probeHost(`${ingress}:${port}`, this.#options.clock, signal);
        // This host's firewall may drop the probe, which says nothing about routers on other nodes.
        return answered ? error === "" : isListening;
      }),
    );
    this.#accepted = new Set(ports.filter((_, index) => results[index]));
    return { ports: ports.filter((port) => !this.#accepted.has(port)), listeners };
  }

  async #redirect(pid: number, ingress: string, listeners: readonly Listener[]): Promise<void> {
    const redirects = new Map([...this.#redirects, ...listeners.map(({ address, port }) => [port, address] as const)]);
    const space = new NamespaceClient({ worker: this.#options.worker, path: "" });
    await space.ensure({ pid }, [replyRule()]);
    await space.nft({ pid }, redirectMessages(ingress, redirects));
    this.#redirects = redirects;
  }
}
