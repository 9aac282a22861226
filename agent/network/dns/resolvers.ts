// Runs an embedded DNS server at 127.0.0.11 in each container that needs one. Unknown names are forwarded to the
// container's configured servers, or else to the host's.

import { type DecodedPacket, decode, encode } from "dns-packet";
import { type Resolver, hasProcessExited } from "../component.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { type NetworkWorker, nftables } from "../../../native/index.ts";
import { RCODE, answer, encoded, response } from "./answer.ts";
import { type QueryOrigin, Forwarder } from "./forwarder.ts";
import { DNS_ADDRESS, type DnsPorts, DNS_TABLE, dnsRuleMessages, dnsRules, udpPortOf } from "./rules.ts";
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
}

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
  readonly #checked = new RoundRobinBatches(this.#served);

  constructor(options: ResolversOptions) {
    this.#options = options;
    this.#forwarder = new Forwarder(options);
  }

  has(containerId: string): boolean {
    return this.#served.has(containerId);
  }

  /** Starts the container's server, or updates the resolver of a running one. */
  async serve(resolver: Resolver): Promise<void> {
    const { containerId, pid } = resolver;
    const known = this.#served.get(containerId);
    if (known !== undefined) {
      known.resolver = resolver;
      return;
    }
    // Reuse the previous port, because conntrack sends retries of queries made while the daemon was down to it.
    const comments = await this.#comments(pid);
    const udpPort = udpPortOf(comments);
    const opened = await this.#options.worker.openSockets({ pid, address: DNS_ADDRESS, udpPort });
    const turns = new AnswerRotation(this.#options.random);
    const server = new DnsServer({
      udpFd: opened.udpFd,
      tcpFd: opened.tcpFd,
      answer: (query, over) => this.#answer(query, { resolver: served.resolver, turns, udp: over.udp }),
      clock: this.#options.clock,
      logger: this.#options.logger,
    });
    const served: Served = { resolver, server, ports: { udp: opened.udpPort, tcp: opened.tcpPort } };
    this.#served.set(containerId, served);
    await this.#redirect(served, comments.length === 0);
  }

  close(containerId: string): void {
    this.#served.get(containerId)?.server.close();
    this.#served.delete(containerId);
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
    for (const { server } of this.#served.values()) server.close();
    this.#served.clear();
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
      if (record?.lasting === true) await names.lead(record.addresses);
      return encoded(own, { query, udp: from.udp });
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
    const comments = await this.#comments(resolver.pid);
    return dnsRules(ports).every(({ comment }) => comments.includes(comment));
  }

  /** Returns the comments of the existing rules, or none if the table is missing. */
  async #comments(pid: number): Promise<readonly (string | undefined)[]> {
    const messages = [nftables.dumpRules(DNS_TABLE)];
    try {
      const [list = []] = await this.#options.worker.run([{ protocol: "nftables", pid, messages }]);
      return nftables.rulesOf(list).map(({ comment }) => comment);
    } catch (error) {
      if (isSwarmError(error) && error.details["errno"] === "ENOENT") return [];
      throw error;
    }
  }
}
