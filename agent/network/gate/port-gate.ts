// Makes ufw and firewalld apply to published ports (0071). This part only notices that a firewall is on, so that a host
// without one loads and installs nothing.

import { isDeepStrictEqual } from "node:util";
import { FIREWALLD_TABLE, nftables } from "../../../native/index.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { NodeFirewall } from "../../../proto/gen/objects.ts";
import type { PortConfig } from "../../../proto/gen/specs.ts";
import { protocolName } from "../../../proto/model/network/port.ts";
import type { PortKind } from "../counters/rules.ts";
import { elementKey } from "../rule-helpers.ts";
import type { GateTables } from "./gate-tables.ts";
import { GATE_TABLE, type PortGateOptions } from "./options.ts";

const POLL_MS = 1_000;
const NEVER = new AbortController().signal;

export class PortGate {
  readonly #options: PortGateOptions;
  readonly #turn = new Semaphore(1);
  /** Hex keys. For a kind that is not set yet, the previous daemon's ports are kept. */
  readonly #ports = new Map<PortKind, readonly string[]>();
  /** Undefined until the node knows whether it is a router. */
  #routerPorts: readonly number[] | undefined;
  #tables: GateTables | undefined;
  /** The kernel's count of nftables transactions before the last complete update. */
  #generation: number | undefined;
  #isStale = false;
  #lastError = "";
  #onChange: () => void = () => undefined;

  constructor(options: PortGateOptions) {
    this.#options = options;
  }

  /** Undefined if no firewall is on. */
  get firewall(): NodeFirewall | undefined {
    return this.#tables?.firewall;
  }

  /** Checks now, and then every second until the signal aborts. `onChange` follows each change of `firewall`. */
  async start(onChange: () => void, signal: AbortSignal): Promise<void> {
    this.#onChange = onChange;
    await this.#check();
    this.#options.clock.sleep(POLL_MS, signal).then(
      () => void this.start(onChange, signal),
      () => undefined,
    );
  }

  /** Replaces the ports of this kind. Call it before a port is published, so that it is never open by accident. */
  async guard(kind: PortKind, ports: readonly PortConfig[]): Promise<void> {
    const keys = ports
      .filter(({ behindFirewall }) => behindFirewall === true)
      .map((port) => elementKey({ protocol: protocolName(port.protocol), port: port.publishedPort }).toString("hex"));
    const unique = [...new Set(keys)].sort();
    // An earlier call with the same ports may still be writing them.
    if (isDeepStrictEqual(this.#ports.get(kind), unique)) return this.#turn.run(() => Promise.resolve(), NEVER);
    this.#ports.set(kind, unique);
    this.#isStale = true;
    await this.#check();
  }

  /** Replaces the TCP ports that are opened for this node's router, with the next check. */
  openForRouter(ports: readonly number[]): void {
    if (!isDeepStrictEqual(this.#routerPorts, ports)) this.#isStale = true;
    this.#routerPorts = ports;
  }

  /** Only warns of a failure, because the next check tries again. */
  #check(): Promise<void> {
    return this.#turn.run(async () => {
      const before = this.firewall;
      try {
        if (this.#isStale) this.#generation = undefined;
        this.#isStale = false;
        await this.#update();
        this.#lastError = "";
      } catch (cause) {
        if (!isSwarmError(cause)) throw cause;
        const error = errorText(cause);
        if (error !== this.#lastError)
          this.#options.logger.warn("failed to apply the host's firewall to published ports", { error });
        this.#lastError = error;
      }
      if (!isDeepStrictEqual(before, this.firewall)) this.#onChange();
    }, NEVER);
  }

  async #update(): Promise<void> {
    const { worker } = this.#options;
    const [answer = []] = await worker.run([{ protocol: "nftables", messages: [nftables.getGeneration()] }]);
    const generation = nftables.generationOf(answer);
    if (generation === this.#generation) return;
    if (this.#tables === undefined && (await this.#mayHaveFirewall()))
      this.#tables = new (await import("./gate-tables.ts")).GateTables(this.#options);
    if (this.#tables === undefined || (await this.#tables.update(this.#ports, this.#routerPorts)))
      this.#generation = generation;
  }

  async #mayHaveFirewall(): Promise<boolean> {
    const input = { family: nftables.FAMILY.IPV4, table: "filter", chain: "INPUT" };
    const [tables = [], rules = []] = await this.#options.worker.run(
      [nftables.dumpTables(), nftables.dumpRules(input)].map((dump) => ({ protocol: "nftables", messages: [dump] })),
    );
    return (
      nftables.tablesOf(tables).some(({ table }) => table === FIREWALLD_TABLE.table || table === GATE_TABLE) ||
      nftables.rulesOf(rules).some(({ target }) => target.startsWith("ufw-") || target === "INPUT_ZONES")
    );
  }
}
