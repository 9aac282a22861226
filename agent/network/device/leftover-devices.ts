// Deletes the macvlan interfaces of exited containers. Such an interface exists only in the container's namespace,
// which lives as long as any connection in it. A peer that stops reading can hold it for minutes, along with the MAC
// and addresses that the next container needs. So each namespace is assigned an ID (nsid) while it still has a process.

import { rtnetlink, rtnetlinkLinks, rtnetlinkNamespaces } from "../../../native/index.ts";
import { hasErrno } from "../../../proto/base/errors.ts";
import type { NamespaceClient } from "../mesh/namespace-client.ts";

const KIND = "macvlan";
/** The errno for an ID whose namespace no longer exists. */
const GONE = "EINVAL";

export class LeftoverDevices {
  readonly #space: NamespaceClient;
  readonly #where: "host" | "ingress";
  /** Namespace IDs by the MAC of the interface in them. */
  readonly #numbers: Map<string, number> = new Map();

  /** `where` is the namespace of the parent interface. */
  constructor(space: NamespaceClient, where: "host" | "ingress") {
    this.#space = space;
    this.#where = where;
  }

  /** Call this while the container runs, including when a restarted daemon finds it running. */
  async note(mac: string, pid: number): Promise<void> {
    await this.#space.ensure(this.#where, [rtnetlinkNamespaces.assignNamespaceId(pid)]);
    const [number] = await this.#numbersOf(rtnetlinkNamespaces.getNamespace(pid));
    if (number !== undefined) this.#numbers.set(mac, number);
  }

  /** Deletes an exited container's interface if it still exists. */
  async remove(mac: string): Promise<void> {
    const number = this.#numbers.get(mac);
    this.#numbers.delete(mac);
    if (number !== undefined) await this.#removeFrom(number, mac);
  }

  /** Deletes interfaces with this MAC that a previous daemon left behind, in all namespaces except that of `pid`. */
  async sweep(mac: string, pid: number): Promise<void> {
    const own = await this.#numbersOf(rtnetlinkNamespaces.getNamespace(pid));
    for (const number of await this.#numbersOf(rtnetlinkNamespaces.dumpNamespaces()))
      if (!own.includes(number)) await this.#removeFrom(number, mac);
  }

  async #numbersOf(message: ReturnType<typeof rtnetlinkNamespaces.dumpNamespaces>): Promise<readonly number[]> {
    return rtnetlinkNamespaces.namespacesOf(await this.#space.list(this.#where, message));
  }

  /** The ID may have been reused for another namespace, so match by MAC. */
  async #removeFrom(number: number, mac: string): Promise<void> {
    try {
      const list = await this.#space.list(this.#where, rtnetlinkNamespaces.dumpLinksIn(number));
      const macs = rtnetlinkLinks.macsOf(list);
      const left = rtnetlink.linksOf(list).filter(({ kind, index }) => kind === KIND && macs.get(index) === mac);
      await this.#space.drop(
        this.#where,
        left.map(({ index }) => rtnetlinkNamespaces.deleteLinkIn(number, index)),
      );
    } catch (error) {
      if (!hasErrno(error, GONE)) throw error;
    }
  }
}
