// Makes ufw and firewalld apply to published ports (0071). This part only notices that a firewall is on, so that a host
// without one loads and installs nothing.

import { isDeepStrictEqual } from "node:util";
import { FIREWALLD_TABLE, nftables } from "../../../native/index.ts";
import { errorText, isSwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { NodeFirewall } from "../../../proto/gen/objects.ts";
import type { PortConfig } from "../../../proto/gen/specs.ts";
import { firewallFailureText } from "../../../proto/model/network/firewall.ts";
import { printPort, protocolName } from "../../../proto/model/network/port.ts";
import type { PortKind } from "../counters/rules.ts";
import { elementKey } from "../rule-helpers.ts";
import type { GateTables } from "./gate-tables.ts";
import { GATE_TABLE, type PortGateOptions, hasLegacyFilter } from "./options.ts";

const POLL_MS = 1_000;
const NEVER = new AbortController().signal;

type NamedPort = Parameters<typeof elementKey>[0];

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
  /** Why the last check failed. */
  #error: string | undefined;
  /** Whether closing the ports failed too. */
  #isMissing = false;
  #onChange: () => void = () => undefined;

  constructor(options: PortGateOptions) {
    this.#options = options;
  }

  /** Undefined if no firewall is on. */
  get firewall(): NodeFirewall | undefined {
    if (this.#error === undefined) return this.#tables?.firewall;
    // Managers accept only short ASCII texts.
    return { name: "", allowed: [], error: this.#error.replaceAll(/[^ -~]/g, " ").slice(0, 256) };
  }

  /** Checks now, and then every second until the signal aborts. `onChange` follows each change of `firewall`. */
  async start(onChange: () => void, signal: AbortSignal): Promise<void> {
    this.#onChange = onChange;
    await this.check();
    this.#options.clock.sleep(POLL_MS, signal).then(
      () => void this.start(onChange, signal),
      () => undefined,
    );
  }

  /** Replaces the ports of this kind. Call it before a port is published, so that it is never open by accident. */
  async guard(kind: PortKind, ports: readonly PortConfig[]): Promise<void> {
    const keys = ports.filter(({ behindFirewall }) => behindFirewall === true).map(keyOf);
    const unique = [...new Set(keys)].sort();
    // An earlier call with the same ports may still be writing them.
    if (isDeepStrictEqual(this.#ports.get(kind), unique)) return this.#turn.run(() => Promise.resolve(), NEVER);
    this.#ports.set(kind, unique);
    this.#isStale = true;
    await this.check();
  }

  /** Replaces the TCP ports that are opened for this node's router, with the next check. */
  openForRouter(ports: readonly number[]): void {
    if (!isDeepStrictEqual(this.#routerPorts, ports)) this.#isStale = true;
    this.#routerPorts = ports;
  }

  /** Call it between `guard` and publishing new ports. Throws if the firewall should decide on one, but cannot. */
  async admit(ports: readonly PortConfig[]): Promise<void> {
    const port = ports.find(({ behindFirewall }) => behindFirewall === true);
    if (port === undefined) return;
    // A read can fail just because the rules changed meanwhile.
    if (this.#error !== undefined) await this.check();
    if (this.#error !== undefined)
      throw preconditionError(`cannot publish port ${printPort(port)}: ${firewallFailureText(this.#error)}`);
  }

  /** Whether the port must not be forwarded, because the gate can neither filter nor close it. */
  withholds(kind: PortKind, port: PortConfig | NamedPort): boolean {
    return this.#isMissing && this.#ports.get(kind)?.includes(keyOf(port)) === true;
  }

  /** Call it before restoring deleted forwarding rules. A failure closes the ports until a later check succeeds. */
  check(): Promise<void> {
    return this.#turn.run(async () => {
      const before = this.firewall;
      if (this.#isStale) this.#generation = undefined;
      this.#isStale = false;
      try {
        await this.#update();
        this.#error = undefined;
        this.#isMissing = false;
      } catch (cause) {
        if (!isSwarmError(cause)) throw cause;
        await this.#close(errorText(cause));
      }
      if (!isDeepStrictEqual(before, this.firewall)) this.#onChange();
    }, NEVER);
  }

  async #close(error: string): Promise<void> {
    if (error !== this.#error)
      this.#options.logger.error("cannot apply the host's firewall to published ports, so they are closed", { error });
    this.#error = error;
    this.#generation = undefined;
    const closing = this.#tables?.close(this.#ports).then(() => true);
    // The error above is the one to report, and `withholds` now keeps the ports closed.
    this.#isMissing = (await closing?.catch(() => false)) !== true;
  }

  async #update(): Promise<void> {
    const { worker } = this.#options;
    const [answer = []] = await worker.run([{ protocol: "nftables", messages: [nftables.getGeneration()] }]);
    const generation = nftables.generationOf(answer);
    const hasPorts = this.#ports.values().some((keys) => keys.length > 0);
    const mayBeLegacy = hasPorts && this.#tables?.firewall === undefined && hasLegacyFilter();
    if (generation === this.#generation && !mayBeLegacy) return;
    if (generation === this.#generation && this.#tables !== undefined) return this.#tables.checkLegacy();
    if (this.#tables === undefined && (mayBeLegacy || (await this.#mayHaveFirewall())))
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

function keyOf(port: PortConfig | NamedPort): string {
  const named = "port" in port ? port : { protocol: protocolName(port.protocol), port: port.publishedPort };
  return elementKey(named).toString("hex");
}
