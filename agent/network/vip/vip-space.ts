// A container's own network namespace as the place of its rules and connections. It may end at any time, with all that is in it: what cannot
// be done there then needs not be done.

import {
  type NetworkJob,
  type NetworkWorker,
  conntrack,
  destroySocket,
  nftables,
  nftablesSets,
  rtnetlink,
} from "../../../native/index.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { hasEnded } from "../part.ts";

type Messages = NetworkJob["messages"];
type Answer = Awaited<ReturnType<NetworkWorker["run"]>>[number];

/** What the kernel says of a namespace, or of things in it, that are gone, and of what it was not built for. */
const GONE: ReadonlySet<string> = new Set(["ENOENT", "ESRCH", "EOPNOTSUPP"]);

export class VipSpace {
  readonly #worker: NetworkWorker;
  readonly #pid: number;

  constructor({ worker, pid }: { readonly worker: NetworkWorker; readonly pid: number }) {
    this.#worker = worker;
    this.#pid = pid;
  }

  get hasEnded(): boolean {
    return hasEnded(this.#pid);
  }

  /** All or nothing. The answer: whether the kernel has it now; false: something that it builds on is not there. */
  async send(messages: Messages): Promise<boolean> {
    try {
      await this.#worker.run([{ protocol: "nftables", pid: this.#pid, messages: nftables.batch(messages) }]);
      return true;
    } catch (error) {
      if (this.hasEnded) return true;
      if (isGone(error)) return false;
      throw error;
    }
  }

  /** Whether it has no table at all. */
  async isBare(): Promise<boolean> {
    return (await this.#list(nftables.dumpTables())).length === 0;
  }

  /** By chain and comment. */
  async rules(table: Parameters<typeof nftables.dumpRules>[0]): Promise<ReadonlySet<string>> {
    const list = await this.#list(nftables.dumpRules(table));
    return new Set(nftables.rulesOf(list).map(({ chain, comment }) => `${chain}: ${comment}`));
  }

  /** Of a set or verdict map. */
  async keys({ set, ...table }: Parameters<typeof nftablesSets.addSet>[0]): Promise<readonly Buffer[]> {
    const elements = await this.#list(nftables.dumpElements({ ...table, map: set }));
    return nftablesSets.verdictsOf(elements).map(({ key }) => Buffer.from(key));
  }

  async connections(protocol: number): Promise<readonly conntrack.Connection[]> {
    const families = [rtnetlink.AF.INET, rtnetlink.AF.INET6];
    const dumps = families.map((family) => this.#list(conntrack.dumpConnections({ protocol, family })));
    return (await Promise.all(dumps)).flatMap(conntrack.connectionsOf);
  }

  async forget(connection: conntrack.Connection): Promise<void> {
    await this.#list(conntrack.deleteConnection(connection));
  }

  /** Its owner is told, where the kernel can. */
  async breakOff({ original }: conntrack.Connection): Promise<void> {
    await this.#list(destroySocket(original), "sockets");
  }

  /** Empty where what is asked for is not there, or the kernel cannot do it. */
  async #list(message: Messages[number], protocol: NetworkJob["protocol"] = "nftables"): Promise<Answer> {
    try {
      const [answer = []] = await this.#worker.run([{ protocol, pid: this.#pid, messages: [message] }]);
      return answer;
    } catch (error) {
      if (isGone(error) || this.hasEnded) return [];
      throw error;
    }
  }
}

function isGone(error: unknown): boolean {
  return isSwarmError(error) && GONE.has(error.details["errno"] ?? "");
}
