// Keeps a table with a copy of the firewall's input rules for each family in which the firewall has them.

import {
  FIREWALLD_TABLE,
  type InputRules,
  loadInputRules,
  nftables,
  nftablesSets,
  rtnetlink,
} from "../../../native/index.ts";
import { errorText, isSwarmError, unavailable } from "../../../proto/base/errors.ts";
import type { NodeFirewall } from "../../../proto/gen/objects.ts";
import { ALLOWED_RANGES_MAX } from "../../../proto/model/network/firewall.ts";
import { KINDS, type PortKind } from "../counters/rules.ts";
import { classifyBridges } from "../host/forward-rules.ts";
import { type Message, dropTable } from "../rule-helpers.ts";
import { type GatePlan, gateMessages, portSet } from "./gate-rules.ts";
import { checkNoLegacyFirewall } from "./legacy-firewall.ts";
import { GATE_TABLE, type PortGateOptions, hasLegacyFilter } from "./options.ts";
import { openInFirewalld, ownHandles, ufwMessages, unopened } from "./router-ports.ts";

const { INET, IPV4, IPV6 } = nftables.FAMILY;
/** A reload removes the firewall's rules for a moment, which must not open the ports. */
const RELOAD_MS = 5_000;
const FIREWALLD_MS = 60_000;
/** Each check of iptables-legacy starts a process. */
const LEGACY_MS = 5_000;

type Ports = GatePlan["ports"];
type Tools = Awaited<ReturnType<typeof loadInputRules>>;

export class GateTables {
  readonly #options: PortGateOptions;
  #inputs: readonly InputRules[] = [];
  #goneSinceMs: number | undefined;
  /** What the previous daemon's tables had. */
  #inherited: Ports | undefined;
  /** Identifies the content of each family's table. */
  readonly #written = new Map<number, string>();
  #firewall: NodeFirewall | undefined;
  /** Identifies the router's ports and their rules in firewalld, as they were before the last successful call. */
  #opened = "";
  #isOpening = false;
  #legacy: { readonly atMs: number; readonly result: Promise<void> } | undefined;
  #lastError = "";

  constructor(options: PortGateOptions) {
    this.#options = options;
  }

  get firewall(): NodeFirewall | undefined {
    return this.#firewall;
  }

  /** Returns false if it must be called again even if no rule changes. Call `close` if it throws. */
  async update(own: Ports, routerPorts: readonly number[] | undefined): Promise<boolean> {
    const tools = await loadInputRules();
    const tables = nftables.tablesOf(await this.#dump(nftables.dumpTables()));
    const existing = tables.filter(({ table }) => table === GATE_TABLE).map(({ family }) => family);
    this.#inherited ??= await this.#portsIn(existing[0]);
    const ports = new Map([...this.#inherited, ...own]);
    const isSettled = await this.#read(tools);
    const hasPorts = ports.values().some((keys) => keys.length > 0);
    if (hasPorts && this.#firewall === undefined && hasLegacyFilter()) await this.checkLegacy();
    const inputs = hasPorts ? this.#inputs : [];
    const inside = inputs.length === 0 ? [] : await this.#inside();
    for (const input of inputs) {
      const { family } = input.base;
      const plan = { table: { family, table: GATE_TABLE }, inside, ports };
      const state = JSON.stringify([tools.digestOf(input), inside, [...ports]]);
      if (existing.includes(family) && this.#written.get(family) === state) continue;
      const copy = { base: input.base, messages: tools.copyMessages(input, plan.table) };
      await this.#commit(gateMessages({ ...plan, copy }));
      this.#written.set(family, state);
    }
    const unused = existing.filter((family) => !inputs.some(({ base }) => base.family === family));
    if (unused.length > 0) await this.#commit(unused.flatMap((family) => dropTable({ family, table: GATE_TABLE })));
    if (routerPorts === undefined || !isSettled) return isSettled;
    // A router's ports stay closed after a failure, so it must not close the others.
    return this.#open(routerPorts, tools).catch((cause: unknown) => {
      if (!isSwarmError(cause)) throw cause;
      this.#warn(errorText(cause));
      return false;
    });
  }

  /** Closes the ports until the next update, because the rule that could not be copied may be what protects one. */
  async close(own: Ports): Promise<void> {
    // The previous daemon's table may be all that guards its ports.
    if (this.#inherited === undefined) throw unavailable("the firewall's tables are not read yet");
    const ports = new Map([...this.#inherited, ...own]);
    this.#written.delete(INET);
    const table = { family: INET, table: GATE_TABLE };
    await this.#commit(gateMessages({ table, inside: await this.#inside(), ports }));
  }

  /** Throws if the firewall is in iptables-legacy. */
  checkLegacy(): Promise<void> {
    const nowMs = this.#options.clock.monotonicMs();
    if (this.#legacy === undefined || nowMs - this.#legacy.atMs >= LEGACY_MS)
      this.#legacy = { atMs: nowMs, result: checkNoLegacyFirewall() };
    return this.#legacy.result;
  }

  /** Returns false until the firewall has the rules. */
  async #open(routerPorts: readonly number[], tools: Tools): Promise<boolean> {
    const [first] = this.#inputs;
    if (first === undefined) return true;
    // A rule for IPv4 sources also says that the port is not for everyone with IPv6.
    const ports = this.#inputs.reduce((left, input) => unopened(left, input, tools), routerPorts);
    const messages = this.#inputs.flatMap((input) => ufwMessages(ports, input));
    if (messages.length > 0) await this.#commit(messages);
    const last = this.#inputs.at(-1) ?? first;
    if (last.base.family !== INET && !first.chains.has("INPUT_ZONES")) return true;
    const handles = ownHandles(last);
    const state = `${ports.join()} ${handles}`;
    if (state === this.#opened || (ports.length === 0 && handles === "")) return true;
    // firewalld answers nothing during a reload, and publishing a port must not wait for it.
    if (this.#isOpening) return false;
    this.#isOpening = true;
    void openInFirewalld(ports, AbortSignal.timeout(FIREWALLD_MS))
      .then(() => void (this.#opened = handles === "" ? "" : state))
      .catch((cause: unknown) => this.#warn(errorText(cause)))
      .finally(() => (this.#isOpening = false));
    return false;
  }

  #warn(error: string): void {
    if (error !== this.#lastError) this.#options.logger.warn("failed to open the router's ports", { error });
    this.#lastError = error;
  }

  /** Returns false while it keeps the rules of a firewall that has just gone. */
  async #read({ allowedPorts, readInputRules }: Tools): Promise<boolean> {
    const read = (name: nftables.ChainName): Promise<InputRules | undefined> =>
      readInputRules(name, (request) => this.#dump(request));
    const firewalld = await read({ ...FIREWALLD_TABLE, chain: "filter_INPUT" });
    const v4 = await read({ family: IPV4, table: "filter", chain: "INPUT" });
    const isUfw = v4?.chains.has("ufw-user-input") === true;
    // firewalld has the second chain with FirewallBackend=iptables.
    const usesIptables = isUfw || v4?.chains.has("INPUT_ZONES") === true;
    const iptables = usesIptables ? [v4, await read({ family: IPV6, table: "filter", chain: "INPUT" })] : [];
    const inputs = [...iptables, firewalld].filter((input) => input !== undefined);
    if (inputs.length === 0 && this.#inputs.length > 0) {
      const nowMs = this.#options.clock.monotonicMs();
      if (nowMs - (this.#goneSinceMs ??= nowMs) < RELOAD_MS) return false;
    }
    this.#goneSinceMs = undefined;
    this.#inputs = inputs;
    const first = inputs.find(({ base }) => base.family === IPV4 || base.family === INET);
    const ranges = new Map((first ? allowedPorts(first) : []).map((range) => [Object.values(range).join(), range]));
    const allowed = [...ranges.values()].slice(0, ALLOWED_RANGES_MAX);
    this.#firewall = first && { name: isUfw ? "ufw" : "firewalld", allowed };
    return true;
  }

  /** The containers of a Docker on this host count as ours do. */
  async #inside(): Promise<readonly string[]> {
    const { interfaces, worker } = this.#options;
    const [links = []] = await worker.run([{ protocol: "route", messages: [rtnetlink.dumpLinks()] }]);
    const docker = classifyBridges(rtnetlink.linksOf(links)).local.filter((name) => /^(docker|br-\w{12}$)/.test(name));
    return ["lo", ...interfaces(), ...docker];
  }

  async #portsIn(family: number | undefined): Promise<Ports> {
    const ports = new Map<PortKind, readonly string[]>();
    if (family === undefined) return ports;
    for (const kind of KINDS) {
      const elements = await this.#dump(nftablesSets.dumpElements({ family, table: GATE_TABLE, set: portSet(kind) }));
      ports.set(
        kind,
        nftablesSets.elementsOf(elements).map(({ key }) => Buffer.from(key).toString("hex")),
      );
    }
    return ports;
  }

  async #dump(request: Message): Promise<Parameters<typeof nftables.tablesOf>[0]> {
    const [replies = []] = await this.#options.worker.run([{ protocol: "nftables", messages: [request] }]);
    return replies;
  }

  async #commit(messages: readonly Message[]): Promise<void> {
    await this.#options.worker.run([{ protocol: "nftables", messages: nftables.batch(messages) }]);
  }
}
