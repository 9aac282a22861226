// Reads and writes the rules and connections in a container's network namespace. The namespace can disappear at any
// time, and operations on it then do nothing.

import {
  type NetworkJob,
  type NetworkWorker,
  conntrack,
  destroySocket,
  nftables,
  nftablesSets,
  rtnetlink,
} from "../../../native/index.ts";
import { hasErrno } from "../../../proto/base/errors.ts";
import { ipText } from "../../../proto/base/ip.ts";
import { hasProcessExited } from "../component.ts";

type Messages = NetworkJob["messages"];
type Answer = Awaited<ReturnType<NetworkWorker["run"]>>[number];

/** Errnos for a missing namespace or object, or for an unsupported kernel feature. */
const GONE: ReadonlySet<string> = new Set(["ENOENT", "ESRCH", "EOPNOTSUPP"]);

export class VipNamespace {
  readonly #worker: NetworkWorker;
  readonly #pid: number;

  constructor({ worker, pid }: { readonly worker: NetworkWorker; readonly pid: number }) {
    this.#worker = worker;
    this.#pid = pid;
  }

  get hasEnded(): boolean {
    return hasProcessExited(this.#pid);
  }

  /** Sends one transaction. Returns false if something that it depends on is missing. */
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

  /** Whether the namespace has no tables at all. */
  async isBare(): Promise<boolean> {
    return (await this.#list(nftables.dumpTables())).length === 0;
  }

  /** Returns the identity (chain and comment) of each rule. */
  async rules(table: Parameters<typeof nftables.dumpRules>[0]): Promise<ReadonlySet<string>> {
    const list = await this.#list(nftables.dumpRules(table));
    return new Set(nftables.rulesOf(list).map(({ chain, comment }) => `${chain}: ${comment}`));
  }

  /** Returns the keys of a set or verdict map. */
  async keys({ set, ...table }: Parameters<typeof nftablesSets.addSet>[0]): Promise<readonly Buffer[]> {
    const elements = await this.#list(nftablesSets.dumpElements({ ...table, set }));
    return nftablesSets.verdictsOf(elements).map(({ key }) => Buffer.from(key));
  }

  /** Returns the elements of a map from addresses to addresses. */
  async addressMap(map: nftablesSets.SetName): Promise<ReadonlyMap<string, string>> {
    const elements = nftablesSets.elementsOf(await this.#list(nftablesSets.dumpElements(map)));
    return new Map(elements.map(({ data, key }) => [ipText(key), ipText(data)]));
  }

  async connections(protocol: number): Promise<readonly conntrack.Connection[]> {
    const families = [rtnetlink.AF.INET, rtnetlink.AF.INET6];
    const dumps = families.map((family) => this.#list(conntrack.dumpConnections({ protocol, family })));
    return (await Promise.all(dumps)).flatMap(conntrack.connectionsOf);
  }

  async forget(connection: conntrack.Connection): Promise<void> {
    await this.#list(conntrack.deleteConnection(connection));
  }

  /** Aborts the connection's socket, if the kernel supports it. */
  async abortSocket({ original }: conntrack.Connection): Promise<void> {
    await this.#list(destroySocket(original), "sockets");
  }

  /** Returns an empty list if the object does not exist or the kernel lacks the feature. */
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
  return hasErrno(error, ...GONE);
}
