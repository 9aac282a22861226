// Owns the host's IP forwarding, which all container networks need. If it has to turn forwarding on, it first adds
// rules that keep the host from routing foreign traffic. A host that was already forwarding gets no such rules.

import { type NetworkWorker, nftables, rtnetlink } from "../../../native/index.ts";
import { isDiskFull } from "../../../proto/base/disk-full.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { keepAcceptingRouterAdvertisements } from "../bridge/host-v6.ts";
import type { Family } from "../bridge/rules.ts";
import { ruleText } from "../rule-helpers.ts";
import { readSysctl, writeSysctl } from "../sysctl.ts";
import { dockerBridges } from "./docker-chains.ts";
import {
  FORWARD_TABLE,
  classifyBridges,
  forwardMessages,
  forwardRules,
  isOwnInterface,
  withOwnInterfaces,
} from "./forward-rules.ts";
import { readForwardingRecord, writeForwardingRecord } from "./forwarding-record.ts";
import { HostChains } from "./host-chains.ts";
import { MetadataFilter } from "./metadata-filter.ts";
import { UserChain } from "./user-chain.ts";

const SYSCTL = { v4: "net/ipv4/ip_forward", v6: "net/ipv6/conf/all/forwarding" } as const;
/** The kernel turns this on when IPv4 forwarding is turned off. */
const ACCEPT_REDIRECTS = "net/ipv4/conf/all/accept_redirects";

export interface HostForwardingOptions {
  readonly worker: NetworkWorker;
  /** `<state>/network`. */
  readonly dir: string;
  readonly logger: Logger;
  /** Lets the host route foreign traffic even if tsswarm turned forwarding on. */
  readonly ipForwardNoDrop?: boolean;
  /** Returns the names of our bridges, which users can choose. */
  readonly bridges: () => readonly string[];
}

export class HostForwarding {
  readonly metadata: MetadataFilter;
  readonly #options: HostForwardingOptions;
  readonly #chains: HostChains;
  readonly #userChains: Readonly<Record<Family, UserChain>>;
  readonly #turn: Semaphore = new Semaphore(1);
  /** The families in which tsswarm turned forwarding on. Undefined until the record is read. */
  #enabled: readonly Family[] | undefined;
  #isSaved = true;

  constructor(options: HostForwardingOptions) {
    this.#options = options;
    this.metadata = new MetadataFilter(options.worker);
    this.#chains = new HostChains(options.worker);
    const userChain = (family: number): UserChain => new UserChain({ ...options, chains: this.#chains, family });
    this.#userChains = { v4: userChain(nftables.FAMILY.IPV4), v6: userChain(nftables.FAMILY.IPV6) };
  }

  /** Sets up or repairs forwarding and its rules. Returns the sysctls that were off. */
  ensure(): Promise<readonly string[]> {
    return this.#turn.run(async () => {
      const off: Family[] = [];
      for (const family of ["v4", "v6"] as const) {
        const value = await readSysctl(SYSCTL[family]);
        if (value === "0") off.push(family);
        if (value !== undefined) await this.#userChains[family].ensure();
      }
      // Invariant: the record and the rules come before the sysctl, so that no crash leaves the host routing.
      const enabled = await this.#record([...new Set([...(await this.#recorded()), ...off])]);
      await this.#writeRules(this.#options.ipForwardNoDrop === true ? [] : enabled);
      if (off.includes("v6")) await keepAcceptingRouterAdvertisements();
      for (const family of off) await writeSysctl(SYSCTL[family], "1");
      if (off.length > 0 && this.#options.ipForwardNoDrop !== true)
        this.#options.logger.info(
          "enabled IP forwarding for containers only; to route other traffic, use --ip-forward-no-drop",
          { families: off.join(", ") },
        );
      return off.map((family) => SYSCTL[family]);
    }, new AbortController().signal);
  }

  /**
   * Turns off what `ensure` turned on, and deletes our table. Both stay if other containers or virtual machines may
   * have come to depend on forwarding. DOCKER-USER always stays, because its rules are the operator's.
   */
  release(): Promise<void> {
    return this.#turn.run(async () => {
      await this.metadata.remove();
      const guarded = this.#options.ipForwardNoDrop === true ? [] : await this.#recorded();
      if (guarded.length > 0 && (await this.#bridges()).local.some((name) => !isOwnInterface(name))) return;
      const redirects = await readSysctl(ACCEPT_REDIRECTS);
      for (const family of guarded) await writeSysctl(SYSCTL[family], "0");
      if (redirects !== undefined) await writeSysctl(ACCEPT_REDIRECTS, redirects);
      if (guarded.length > 0) await this.#record([]);
      await this.#chains.change(FORWARD_TABLE, () => forwardMessages([]));
    }, new AbortController().signal);
  }

  async #writeRules(guarded: readonly Family[]): Promise<void> {
    const own = withOwnInterfaces(this.#options.bridges());
    await this.metadata.ensure(own);
    const wanted = forwardRules({
      guarded,
      own,
      dockerBridges: await dockerBridges(this.#chains),
      uplinkBridges: guarded.length === 0 ? [] : (await this.#bridges()).uplink,
    });
    await this.#chains.change(FORWARD_TABLE, (found) =>
      found.map(ruleText).join() === wanted.map(ruleText).join() ? [] : forwardMessages(wanted),
    );
  }

  async #bridges(): Promise<ReturnType<typeof classifyBridges>> {
    const [links = []] = await this.#options.worker.run([{ protocol: "route", messages: [rtnetlink.dumpLinks()] }]);
    return classifyBridges(rtnetlink.linksOf(links));
  }

  async #recorded(): Promise<readonly Family[]> {
    return (this.#enabled ??= await readForwardingRecord(this.#options.dir));
  }

  async #record(families: readonly Family[]): Promise<readonly Family[]> {
    if (families.length !== this.#enabled?.length) this.#isSaved = false;
    this.#enabled = families;
    try {
      if (!this.#isSaved) await writeForwardingRecord(this.#options.dir, families);
      this.#isSaved = true;
    } catch (error) {
      // A full disk must not keep containers from running. The next check writes the record.
      if (!isDiskFull(error)) throw error;
    }
    return families;
  }
}
