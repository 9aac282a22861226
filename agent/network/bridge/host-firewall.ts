// Lets our traffic through the host's firewall. A drop in any base chain is final, so we insert accept rules into every
// forward chain that drops by default, and identify them by their comment. They go at the top, but below the jumps to
// DOCKER-USER and Docker's other chains. Tables that another process owns are left unchanged.
// At the end of a chain they would never be reached, because firewalld's zones and ufw's reject chain do not return.

import { type NetworkWorker, expressions, nftables } from "../../../native/index.ts";
import { isDockerJump } from "../host/docker-chains.ts";
import { HostChains, isUnconditional } from "../host/host-chains.ts";
import type { Message } from "../rule-helpers.ts";
import { MARK, PASS_RULES, TABLES, passMessages } from "./rules.ts";

export interface HostFirewallOptions {
  readonly worker: NetworkWorker;
  /** The interface whose packets are accepted. "tsd+" matches all names that begin with "tsd". */
  readonly bridge: string;
  /** The comment that identifies our rules. Defaults to the one for the default bridge. */
  readonly mark?: string;
  /** Called once for each table that rejects our rules. */
  readonly onClosed?: (table: string) => void;
}

type Rules = readonly nftables.KnownRule[];

export class HostFirewall {
  readonly #chains: HostChains;
  readonly #device: { readonly name: string; readonly mark: string };
  readonly #onClosed: (table: string) => void;
  readonly #closed: Set<string> = new Set();

  constructor(options: HostFirewallOptions) {
    this.#chains = new HostChains(options.worker);
    this.#device = { name: options.bridge, mark: options.mark ?? MARK };
    this.#onClosed = options.onClosed ?? ((): void => undefined);
  }

  /** Adds or repairs our rules where they are needed. Returns the number of chains changed. */
  pass(): Promise<number> {
    return this.#changeEach((chain, rules) => {
      if (!drops(chain, rules)) return this.#deletions(chain, rules);
      const docker = rules.findLastIndex(isDockerJump);
      const ours = rules.flatMap((rule, at) => (rule.comment === this.#device.mark ? [at] : []));
      if (ours.length === PASS_RULES && ours.every((at) => at > docker)) return [];
      return [...this.#deletions(chain, rules), ...passMessages(chain, this.#device, rules[docker]?.handle)];
    });
  }

  /** Removes our rules. */
  async withdraw(): Promise<void> {
    await this.#changeEach((chain, rules) => this.#deletions(chain, rules));
  }

  #deletions(chain: nftables.ChainName, rules: Rules): readonly Message[] {
    const ours = rules.filter((rule) => rule.comment === this.#device.mark);
    return ours.map((rule) => nftables.deleteRule(chain, rule.handle));
  }

  async #changeEach(plan: (chain: nftables.BaseChain, rules: Rules) => readonly Message[]): Promise<number> {
    let changed = 0;
    for (const chain of await this.#chains.forwardChains()) {
      const { table } = chain;
      if (table === TABLES.v4.table) continue;
      const outcome = await this.#chains.change(chain, (rules) => plan(chain, rules));
      if (outcome === "changed") {
        changed += 1;
        this.#closed.delete(table);
      } else if (outcome === "closed" && !this.#closed.has(table)) {
        this.#closed.add(table);
        this.#onClosed(table);
      }
    }
    return changed;
  }
}

/**
 * Whether the chain drops by default, either by policy (Docker, ufw) or by an unconditional last rule (firewalld, and
 * `iptables -A FORWARD -j REJECT` in some cloud images).
 */
function drops(chain: nftables.BaseChain, rules: Rules): boolean {
  if (chain.policy === expressions.VERDICT.DROP) return true;
  const last = rules.at(-1);
  if (last === undefined || !isUnconditional(last)) return false;
  return last.verdict === expressions.VERDICT.DROP || last.target === "REJECT" || last.expressions.includes("reject");
}
