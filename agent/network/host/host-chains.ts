// Reads and changes the forward chains of the host's firewall, which other programs change at the same time.

import { type NetworkWorker, nftables } from "../../../native/index.ts";
import { errnoOf } from "../../../proto/base/errors.ts";
import type { Message } from "../rule-helpers.ts";

const FAMILIES = [nftables.FAMILY.IPV4, nftables.FAMILY.IPV6, nftables.FAMILY.INET] as const;
/** A rule with only these expressions matches every packet that reaches it. */
const UNCONDITIONAL: ReadonlySet<string> = new Set(["counter", "log", "immediate", "reject", "target"]);
const ATTEMPTS_MAX = 3;

type ChainOrTable = Parameters<typeof nftables.dumpRules>[0];

export function isUnconditional(rule: nftables.KnownRule): boolean {
  return rule.expressions.every((name) => UNCONDITIONAL.has(name));
}

/** The FORWARD chain of iptables or ip6tables. */
export function iptablesForward(family: number): nftables.ChainName {
  return { family, table: "filter", chain: "FORWARD" };
}

export class HostChains {
  readonly #worker: NetworkWorker;

  constructor(worker: NetworkWorker) {
    this.#worker = worker;
  }

  async forwardChains(): Promise<readonly nftables.BaseChain[]> {
    const dumps = await this.#worker.run(
      FAMILIES.map((family) => ({ protocol: "nftables", messages: [nftables.dumpChains(family)] })),
    );
    return dumps
      .flatMap((messages) => nftables.baseChainsOf(messages))
      .filter((chain) => chain.hook === nftables.HOOK.FORWARD);
  }

  /** Returns the names of the table's chains. */
  async namesIn({ family, table }: nftables.TableName): Promise<readonly string[]> {
    const [messages = []] = await this.#worker.run([{ protocol: "nftables", messages: [nftables.dumpChains(family)] }]);
    return nftables.chainsOf(messages).flatMap((each) => (each.table === table ? [each.chain] : []));
  }

  /** A missing table or chain has no rules. */
  async rulesOf(name: ChainOrTable): Promise<readonly nftables.KnownRule[]> {
    const [messages = []] = await this.#worker.run([{ protocol: "nftables", messages: [nftables.dumpRules(name)] }]);
    return nftables.rulesOf(messages);
  }

  /**
   * Commits the transaction that `plan` derives from the chain's rules, and plans again if one of them was deleted in
   * between. "closed" means that another process owns the table and forbids changes.
   */
  async change(
    chain: ChainOrTable,
    plan: (rules: readonly nftables.KnownRule[]) => readonly Message[] | Promise<readonly Message[]>,
  ): Promise<"changed" | "unchanged" | "closed"> {
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt += 1) {
      const messages = await plan(await this.rulesOf(chain));
      if (messages.length === 0) break;
      try {
        await this.#worker.run([{ protocol: "nftables", messages: nftables.batch(messages) }]);
        return "changed";
      } catch (error) {
        const errno = errnoOf(error);
        if (errno === "EPERM") return "closed";
        // The firewall is being reloaded. If that outlasts the attempts, the next check makes the change.
        if (errno !== "ENOENT") throw error;
      }
    }
    return "unchanged";
  }
}
