// Runs an embedded DNS server at 127.0.0.11 in each container that needs one. Unknown names are forwarded to the
// container's configured servers, or else to the host's.

import { closeSync } from "node:fs";
import { type DecodedPacket, decode, encode } from "dns-packet";
import { type Resolver, hasProcessExited } from "../component.ts";
import { errorText, hasErrno } from "../../../proto/base/errors.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { type NetworkWorker, type OpenedSockets, nftables } from "../../../native/index.ts";
import { PROTOCOL_NUMBER } from "../../../proto/model/network/port.ts";
import { deleteFlows } from "../flows/flow-table.ts";
import { RCODE, answer, encoded, response, withTasks } from "./answer.ts";
import { type QueryOrigin, Forwarder } from "./forwarder.ts";
import { DNS_ADDRESS, type DnsPorts, DNS_TABLE, dnsRuleMessages, hasRules, udpPortOf } from "./rules.ts";
import type { DnsHandover } from "./handover.ts";
import { DnsServer } from "./server.ts";
import { AnswerRotation } from "./rotation.ts";
import { RoundRobinBatches } from "../round-robin-batches.ts";

export interface ResolversOptions {
  readonly worker: NetworkWorker;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Returns the host's current DNS servers. */
  readonly hostServers: () => Promise<readonly string[]>;
  /** If absent, nothing answers once this process has exited. */
  readonly handover?: DnsHandover;
}

/**
 * A starting daemon does not answer a container until it has loaded its names, because it would deny that they exist.
 * It waits longer if a stand-in answers meanwhile.
 */
const LOADING = { stepMs: 50, aloneMsMax: 3_000, coveredMsMax: 600_000 } as const;

/** The context of one query. */
interface QueryContext {
  readonly resolver: Resolver;
  readonly turns: AnswerRotation;
  readonly udp: boolean;
}

interface Served {
  resolver: Resolver;
  readonly server: DnsServer;
  readonly ports: DnsPorts;
}

export class Resolvers {
  readonly #options: ResolversOptions;
  readonly #forwarder: Forwarder;
  readonly #served = new Map<string, Served>();
  /** The containers whose server is about to start, each with the function that cancels a delayed start. */
  readonly #starting = new Map<string, () => void>();
  readonly #checked = new RoundRobinBatches(this.#served);

  constructor(options: ResolversOptions) {
    this.#options = options;
    this.#forwarder = new Forwarder(options);
  }

  has(containerId: string): boolean {
    return this.#served.has(containerId) || this.#starting.has(containerId);
  }

  /** Starts the container's server, or updates the resolver of a running one. */
  async serve(resolver: Resolver, waitedMs = 0): Promise<void> {
    const { containerId, pid } = resolver;
    const { handover, worker } = this.#options;
    const known = this.#served.get(containerId);
    if (known?.resolver.pid === pid) {
      known.resolver = resolver;
      await this.#repairRules(known);
      return;
    }
    this.close(containerId);
    const waitMsMax = (): number =>
      handover?.isCovered(resolver) === true ? LOADING.coveredMsMax : LOADING.aloneMsMax;
    if (resolver.isLoading?.() === true && waitedMs < waitMsMax()) {
      this.#serveLater(resolver, waitedMs + LOADING.stepMs);
      return;
    }
    const inherited = handover?.inherited(resolver);
    if (inherited !== undefined) {
      this.#start(resolver, inherited);
      return;
    }
    const attempt = (): void => undefined;
    this.#starting.set(containerId, attempt);
    const comments = await this.#comments(pid);
    // Reuse the previous port, because conntrack sends retries of queries made while the daemon was down to it.
    const udpPort = udpPortOf(comments);
    const isCurrent = (): boolean => this.#starting.get(containerId) === attempt;
    if (!isCurrent()) return;
    const sockets =
      handover?.take(resolver, udpPort) ?? (await worker.openSockets({ pid, address: DNS_ADDRESS, udpPort }));
    if (!isCurrent()) {
      for (const fd of [sockets.udpFd, sockets.tcpFd]) closeSync(fd);
      return;
    }
    this.#starting.delete(containerId);
    const served = this.#start(resolver, sockets);
    if (!hasRules(comments, served.ports)) await this.#redirect(served, comments.length === 0);
  }

  #start(resolver: Resolver, sockets: OpenedSockets): Served {
    const { clock, handover, logger, random } = this.#options;
    const turns = new AnswerRotation(random);
    const server = new DnsServer({
      udpFd: sockets.udpFd,
      tcpFd: sockets.tcpFd,
      answer: (query, over) => this.#answer(query, { resolver: served.resolver, turns, udp: over.udp }),
      clock,
      logger,
    });
    const served: Served = { resolver, server, ports: { udp: sockets.udpPort, tcp: sockets.tcpPort } };
    this.#served.set(resolver.containerId, served);
    handover?.hold(resolver, { sockets, drain: () => server.drain() });
    return served;
  }

  close(containerId: string): void {
    this.#forget(containerId)?.server.close();
  }

  /** Like `close`, but first answers the queries that were already read. */
  async drain(containerId: string): Promise<void> {
    const served = this.#forget(containerId);
    if (served === undefined) return;
    await this.#deleteOldFlows(served).catch((error: unknown) => {
      if (!hasProcessExited(served.resolver.pid))
        this.#options.logger.warn("failed to delete conntrack entries of DNS queries", { error: errorText(error) });
    });
    await served.server.drain();
  }

  /** Whether the container's queries are redirected to this process's sockets. */
  async isReached(containerId: string): Promise<boolean> {
    const served = this.#served.get(containerId);
    return served !== undefined && this.#isRedirected(served);
  }

  /** Returns a description of each repair. */
  async repair(): Promise<readonly string[]> {
    const found: string[] = [];
    for (const served of this.#checked.next()) {
      if (await this.#repairRules(served)) found.push(`the DNS redirect rules of ${served.resolver.title}`);
    }
    return found;
  }

  closeAll(): void {
    for (const containerId of [...this.#served.keys(), ...this.#starting.keys()]) this.close(containerId);
  }

  #forget(containerId: string): Served | undefined {
    const served = this.#served.get(containerId);
    this.#starting.get(containerId)?.();
    this.#starting.delete(containerId);
    this.#served.delete(containerId);
    if (served !== undefined) this.#options.handover?.release(containerId);
    return served;
  }

  #serveLater(resolver: Resolver, waitedMs: number): void {
    const { clock, logger } = this.#options;
    const cancel = clock.after(LOADING.stepMs, () => {
      this.serve(resolver, waitedMs).catch((error: unknown) => {
        if (!hasProcessExited(resolver.pid))
          logger.warn("failed to start a container's DNS server", { of: resolver.title, error: errorText(error) });
      });
    });
    this.#starting.set(resolver.containerId, cancel);
  }

  async #answer(bytes: Buffer, from: QueryContext): Promise<Buffer | undefined> {
    let query: DecodedPacket;
    try {
      query = decode(bytes);
    } catch {
      return bytes.length < 2
        ? undefined
        : encode(response({ id: bytes.readUInt16BE(0) } as DecodedPacket, RCODE.FORMAT));
    }
    if (query.type !== "query") return undefined;
    try {
      const [question = { name: "", type: "A" }] = query.questions ?? [];
      const names = from.resolver;
      const own = answer(query, names, from.turns.next(question));
      if (own === undefined) return await this.#forward(bytes, { ...from, query });
      const record = names.find(question.name);
      const callers = record?.lasting === true ? await names.lead(record.addresses) : [];
      return encoded(withTasks(own, callers), { query, udp: from.udp });
    } catch (error) {
      this.#options.logger.debug("failed to answer a container's DNS query", { error: errorText(error) });
      return encode(response(query, RCODE.SERVER_FAILURE));
    }
  }

  /**
   * A container's own servers are queried from its namespace, since they may be reachable only on its networks. The
   * host's servers are queried from the host, and never for a container without external access.
   */
  async #forward(
    bytes: Buffer,
    { query, udp, resolver }: QueryContext & { readonly query: DecodedPacket },
  ): Promise<Buffer> {
    const { containerId, dnsServers, isEnclosed, pid } = resolver;
    const own = dnsServers.filter((server) => server !== DNS_ADDRESS);
    if (own.length > 0) {
      const open: QueryOrigin["open"] = (socket) => this.#options.worker.openCall({ pid, ...socket });
      return this.#forwarder.query(bytes, { servers: own, udp, from: { key: containerId, open } });
    }
    const servers = await this.#options.hostServers();
    if (servers.length === 0 || isEnclosed) return encode(response(query, RCODE.NO_NAME));
    return this.#forwarder.query(bytes, { servers, udp });
  }

  /** After the redirect has changed, conntrack still sends queries from recently used source ports to the old socket. */
  async #deleteOldFlows(served: Served): Promise<void> {
    if (await this.#isRedirected(served)) return;
    const { ports, resolver } = served;
    const run: NetworkWorker["run"] = (jobs) =>
      this.#options.worker.run(jobs.map((job) => ({ ...job, pid: resolver.pid })));
    await deleteFlows({ run }, [PROTOCOL_NUMBER.udp], (flows) =>
      flows.filter(({ reply }) => reply.source === DNS_ADDRESS && reply.sourcePort === ports.udp),
    );
  }

  /** Returns whether anything was repaired. */
  async #repairRules(served: Served): Promise<boolean> {
    try {
      if (await this.#isRedirected(served)) return false;
      await this.#redirect(served);
      return true;
    } catch (error) {
      if (hasProcessExited(served.resolver.pid)) return false;
      throw error;
    }
  }

  async #redirect({ ports, resolver }: Served, isNew = false): Promise<void> {
    const messages = nftables.batch(dnsRuleMessages(ports, isNew));
    await this.#options.worker.run([{ protocol: "nftables", pid: resolver.pid, messages }]);
  }

  async #isRedirected({ ports, resolver }: Served): Promise<boolean> {
    return hasRules(await this.#comments(resolver.pid), ports);
  }

  /** Returns the comments of the existing rules, or none if the table is missing. */
  async #comments(pid: number): Promise<readonly (string | undefined)[]> {
    const messages = [nftables.dumpRules(DNS_TABLE)];
    try {
      const [list = []] = await this.#options.worker.run([{ protocol: "nftables", pid, messages }]);
      return nftables.rulesOf(list).map(({ comment }) => comment);
    } catch (error) {
      if (hasErrno(error, "ENOENT")) return [];
      throw error;
    }
  }
}
