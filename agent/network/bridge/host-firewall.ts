// Lets our traffic through the host's firewall. A drop in any base chain is final, so we insert accept rules at the top
// of every forward chain that drops by default, and identify them by their comment. Tables that another process owns
// are left unchanged.

import { type NetworkWorker, nftables } from "../../../native/index.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { MARK, PASS_RULES, TABLES, passMessages } from "./rules.ts";

const FAMILIES = [nftables.FAMILY.IPV4, nftables.FAMILY.IPV6, nftables.FAMILY.INET] as const;
/** A rule with only these expressions matches every packet that reaches it. */
const UNCONDITIONAL: ReadonlySet<string> = new Set(["counter", "log", "immediate", "reject"]);
const VERDICT_DROP = 0;

export interface HostFirewallOptions {
  readonly worker: NetworkWorker;
  /** The interface whose packets are accepted. "tsd+" matches all names that begin with "tsd". */
  readonly bridge: string;
  /** The comment that identifies our rules. Defaults to the one for the default bridge. */
  readonly mark?: string;
  /** Called once for each table that rejects our rules. */
  readonly onClosed?: (table: string) => void;
}

export class HostFirewall {
  readonly #worker: NetworkWorker;
  readonly #device: { readonly name: string; readonly mark: string };
  readonly #onClosed: (table: string) => void;
  readonly #closed: Set<string> = new Set();

  constructor(options: HostFirewallOptions) {
    this.#worker = options.worker;
    this.#device = { name: options.bridge, mark: options.mark ?? MARK };
    this.#onClosed = options.onClosed ?? ((): void => undefined);
  }

  /** Adds or repairs our rules where they are needed. Returns the number of chains changed. */
  async pass(): Promise<number> {
    let changed = 0;
    for (const chain of await this.#forwardChains()) {
      const rules = await this.#rulesOf(chain);
      const ours = rules.filter((rule) => rule.comment === this.#device.mark);
      const needed = drops(chain, rules);
      if (ours.length === (needed ? PASS_RULES : 0)) continue;
      const isDone = await this.#commit(chain, [
        ...ours.map((rule) => nftables.deleteRule(chain, rule.handle)),
        ...(needed ? passMessages(chain, this.#device) : []),
      ]);
      if (isDone) changed += 1;
    }
    return changed;
  }

  /** Removes our rules. */
  async withdraw(): Promise<void> {
    for (const chain of await this.#forwardChains()) {
      const ours = (await this.#rulesOf(chain)).filter((rule) => rule.comment === this.#device.mark);
      if (ours.length > 0)
        await this.#commit(
          chain,
          ours.map((rule) => nftables.deleteRule(chain, rule.handle)),
        );
    }
  }

  async #forwardChains(): Promise<readonly nftables.BaseChain[]> {
    const dumps = await this.#worker.run(
      FAMILIES.map((family) => ({ protocol: "nftables", messages: [nftables.dumpChains(family)] })),
    );
    return dumps
      .flatMap((messages) => nftables.baseChainsOf(messages))
      .filter((chain) => chain.hook === nftables.HOOK.FORWARD && chain.table !== TABLES.v4.table);
  }

  async #rulesOf(chain: nftables.ChainName): Promise<readonly nftables.KnownRule[]> {
    const [messages = []] = await this.#worker.run([{ protocol: "nftables", messages: [nftables.dumpRules(chain)] }]);
    return nftables.rulesOf(messages);
  }

  /** Returns false if another process owns the chain's table and forbids changes. */
  async #commit({ table }: nftables.ChainName, messages: Parameters<typeof nftables.batch>[0]): Promise<boolean> {
    try {
      await this.#worker.run([{ protocol: "nftables", messages: nftables.batch(messages) }]);
    } catch (error) {
      if (!isSwarmError(error) || error.details["errno"] !== "EPERM") throw error;
      if (!this.#closed.has(table)) this.#onClosed(table);
      this.#closed.add(table);
      return false;
    }
    this.#closed.delete(table);
    return true;
  }
}

/**
 * Whether the chain drops by default, either by policy (iptables, Docker, ufw) or by an unconditional last rule
 * (firewalld).
 */
function drops(chain: nftables.BaseChain, rules: readonly nftables.KnownRule[]): boolean {
  if (chain.policy === nftables.POLICY.DROP) return true;
  const last = rules.at(-1);
  if (last === undefined || !last.expressions.every((name) => UNCONDITIONAL.has(name))) return false;
  return last.verdict === VERDICT_DROP || last.expressions.includes("reject");
}
