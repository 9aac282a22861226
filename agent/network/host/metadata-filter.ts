// Maintains the host's table that blocks metadata services, and the source addresses that it lets through.

import { type NetworkWorker, nftables, nftablesSets } from "../../../native/index.ts";
import { familyOf, ipBytes, ipText } from "../../../proto/base/ip.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { NamespaceClient } from "../mesh/namespace-client.ts";
import { type TableRule, dropTable, ruleText, sameTexts } from "../rule-helpers.ts";
import { FAMILIES, LINK_LOCAL_TABLE, linkLocalMessages, linkLocalRules, sourceSet } from "./link-local-rules.ts";

export class MetadataFilter {
  /** Receives the sources of blocked connections. */
  onRejected: (address: string) => void = () => undefined;
  readonly #space: NamespaceClient;
  readonly #turn: Semaphore = new Semaphore(1);
  /** Undefined while the table is not maintained. */
  #rules: readonly TableRule[] | undefined;
  #allowed: readonly string[] = [];
  #isBehind = false;

  constructor(worker: NetworkWorker) {
    this.#space = new NamespaceClient({ worker, path: "" });
  }

  /** Creates or repairs the table for these interfaces. */
  async ensure(interfaces: readonly string[]): Promise<void> {
    this.#rules = linkLocalRules(interfaces);
    this.#isBehind = true;
    await this.#write();
    await this.collect();
  }

  /** Resolves once exactly these addresses get through. */
  allow(addresses: readonly string[]): Promise<void> {
    this.#isBehind ||= !sameTexts(addresses, this.#allowed);
    this.#allowed = addresses;
    return this.#write();
  }

  /** Reports and forgets the sources of blocked connections. */
  async collect(): Promise<void> {
    for (const set of this.#rules === undefined ? [] : FAMILIES.map((family) => sourceSet("rejected", family))) {
      const keys = await this.#keysOf(set);
      for (const key of keys) this.onRejected(ipText(key));
      await this.#space.nftDrop("host", nftablesSets.deleteKeys(set, keys));
    }
  }

  remove(): Promise<void> {
    this.#rules = undefined;
    return this.#turn.run(() => this.#space.nft("host", dropTable(LINK_LOCAL_TABLE)), new AbortController().signal);
  }

  #write(): Promise<void> {
    return this.#turn.run(async () => {
      const [rules, allowed] = [this.#rules, this.#allowed];
      if (rules === undefined || !this.#isBehind) return;
      const found = nftables.rulesOf(await this.#space.nftList("host", nftables.dumpRules(LINK_LOCAL_TABLE)));
      const isIntact = sameTexts(found.map(ruleText), rules.map(ruleText));
      const messages = isIntact ? [] : [...linkLocalMessages(rules)];
      for (const family of FAMILIES) {
        const set = sourceSet("allowed", family);
        const had = new Set(isIntact ? (await this.#keysOf(set)).map(ipText) : []);
        const wanted = new Set(
          allowed.filter((each) => familyOf(each) === family).map((each) => ipText(ipBytes(each))),
        );
        messages.push(
          ...nftablesSets.deleteKeys(set, [...had.difference(wanted)].map(ipBytes)),
          ...nftablesSets.addKeys(set, [...wanted.difference(had)].map(ipBytes)),
        );
      }
      // If a firewall reload has just deleted the table, the next check recreates it.
      await (isIntact ? this.#space.nftDrop("host", messages) : this.#space.nft("host", messages));
      this.#isBehind = rules !== this.#rules || allowed !== this.#allowed;
    }, new AbortController().signal);
  }

  async #keysOf(set: nftablesSets.SetName): Promise<readonly Uint8Array[]> {
    return nftablesSets
      .elementsOf(await this.#space.nftList("host", nftablesSets.dumpElements(set)))
      .map(({ key }) => key);
  }
}
