// Applies the cluster's network isolation setting to the default bridge and to direct networks. The rules cover running
// containers at once, and stay in place while the daemon is down. rules.ts defines them.

import { type NetworkWorker, nftables } from "../../../native/index.ts";
import { SwarmError, hasErrno } from "../../../proto/base/errors.ts";
import type { Subnets } from "../bridge/rules.ts";
import type { NetworkComponent, NetworkTable, StopOptions, TableChanges } from "../component.ts";
import { isDirectEntry } from "../direct/plan.ts";
import { NamespaceClient } from "../mesh/namespace-client.ts";
import { pairOf } from "../mesh/plan.ts";
import { asMessage, dropTable, ruleText, sameTexts } from "../rule-helpers.ts";
import { type DesiredTable, type IsolationPlan, isolationTables } from "./rules.ts";

export interface IsolationOptions {
  readonly worker: NetworkWorker;
  readonly nodeId: string;
  readonly bridgeSubnets: Subnets;
}

/** What the kernel returns for a table family or chain type that it was built without. */
const UNSUPPORTED = new Set(["EOPNOTSUPP", "EAFNOSUPPORT", "ENOENT"]);

export class Isolation implements NetworkComponent {
  readonly name: string = "isolation";
  readonly #options: IsolationOptions;
  readonly #space: NamespaceClient;
  /** Set while the last change has not been fully applied. */
  #isBehind = true;

  constructor(options: IsolationOptions) {
    this.#options = options;
    this.#space = new NamespaceClient({ worker: options.worker, path: "" });
  }

  async start(table: NetworkTable, signal: AbortSignal): Promise<void> {
    await this.repair(table, signal);
  }

  /** Fails rather than start a container that the rules do not protect. */
  async admit(table: NetworkTable, signal: AbortSignal): Promise<void> {
    if (this.#isBehind) await this.repair(table, signal);
  }

  attach(): Promise<void> {
    return Promise.resolve();
  }

  detach(_containerId: string, _signal: AbortSignal): Promise<void> {
    return Promise.resolve();
  }

  async apply(table: NetworkTable, changes: TableChanges, signal: AbortSignal): Promise<void> {
    if (this.#isBehind || changes.nodes.has(this.#options.nodeId) || changes.networks.size > 0)
      await this.repair(table, signal);
  }

  async repair(table: NetworkTable, signal: AbortSignal): Promise<readonly string[]> {
    this.#isBehind = true;
    signal.throwIfAborted();
    const directSubnets = [...table.networks.values()]
      .filter(isDirectEntry)
      .flatMap(({ subnets }) => pairOf(subnets)?.v4 ?? []);
    const isIsolated = table.nodes.get(this.#options.nodeId)?.networkIsolation === true;
    const hasChanged = await this.#follow({ isIsolated, directSubnets });
    this.#isBehind = false;
    return hasChanged ? ["the network isolation rules"] : [];
  }

  async stop({ isReplaced = false, remove }: StopOptions, _signal: AbortSignal): Promise<void> {
    if (remove && !isReplaced) await this.#follow({ isIsolated: false, directSubnets: [] });
  }

  /** Returns whether the kernel differed from the plan. */
  async #follow(plan: Omit<IsolationPlan, "bridgeSubnets">): Promise<boolean> {
    let hasChanged = false;
    for (const table of isolationTables({ ...plan, bridgeSubnets: this.#options.bridgeSubnets })) {
      const found = nftables.rulesOf(await this.#space.nftList("host", nftables.dumpRules(table.name)));
      if (sameTexts(found.map(ruleText), table.rules.map(ruleText))) continue;
      await this.#write(table);
      hasChanged = true;
    }
    return hasChanged;
  }

  async #write({ chains, name, rules }: DesiredTable): Promise<void> {
    const content = [
      nftables.addTable(name),
      ...Object.entries(chains).map(([chain, base]) => nftables.addBaseChain({ ...name, chain }, base)),
      ...rules.map(asMessage(name)),
    ];
    try {
      await this.#space.nft("host", [...dropTable(name), ...(rules.length > 0 ? content : [])]);
    } catch (error) {
      const isUnsupported = hasErrno(error, ...UNSUPPORTED);
      if (!isUnsupported || name.family !== nftables.FAMILY.BRIDGE) throw error;
      throw new SwarmError(
        "FailedPrecondition",
        'network isolation needs a kernel with CONFIG_NF_TABLES_BRIDGE; install one on this node, or run "tsswarm swarm update --network-isolation=false"',
        { cause: error },
      );
    }
  }
}
