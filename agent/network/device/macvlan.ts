// The macvlan driver. Each container joins the network of a host interface with its own address and MAC. Nothing is
// created on the host, and nothing outlives the container.

import { type NetworkWorker, rtnetlink, rtnetlinkRouting } from "../../../native/index.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import { MACVLAN_DRIVER, PARENT_OPTION } from "../../../proto/model/network/driver.ts";
import { LeftoverDevices } from "./leftover-devices.ts";
import { NamespaceClient } from "../mesh/namespace-client.ts";
import { type OverlayDevice, deviceOf } from "../overlay/plan.ts";
import {
  type NetworkComponent,
  type NetworkTable,
  type TableChanges,
  type AttachedNetwork,
  type NetworkSandbox,
  hasProcessExited,
} from "../component.ts";
import { deviceIn, ensureInterface, isFamilySupported, interfaceTable } from "./container-interface.ts";

export interface MacvlansOptions {
  readonly worker: NetworkWorker;
}

const EVERYWHERE = { v4: "0.0.0.0/0", v6: "::/0" } as const;

export function isMacvlan(network: NetworkEntry): boolean {
  return network.driver === MACVLAN_DRIVER;
}

export class Macvlans implements NetworkComponent {
  readonly name = "macvlan";
  readonly #space: NamespaceClient;
  readonly #left: LeftoverDevices;
  readonly #attached: Map<string, NetworkSandbox> = new Map();

  constructor({ worker }: MacvlansOptions) {
    this.#space = new NamespaceClient({ worker, path: "" });
    this.#left = new LeftoverDevices(this.#space, "host");
  }

  start(_table: NetworkTable, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    return Promise.resolve();
  }

  async attach(wiring: NetworkSandbox, _table: NetworkTable, signal: AbortSignal): Promise<void> {
    const attachments = wiring.attachments.filter(({ network }) => isMacvlan(network));
    if (attachments.length === 0) return;
    for (const attachment of attachments) {
      signal.throwIfAborted();
      await this.#plug(attachment, wiring.pid);
      await this.#left.note(deviceOf(attachment)?.mac ?? "", wiring.pid);
    }
    this.#attached.set(wiring.containerId, { ...wiring, attachments });
  }

  /** Deletes the container's interfaces even if something still holds its namespace. */
  async detach(containerId: string, signal: AbortSignal): Promise<void> {
    const wiring = this.#attached.get(containerId);
    this.#attached.delete(containerId);
    for (const attachment of wiring?.attachments ?? []) {
      signal.throwIfAborted();
      await this.#left.remove(deviceOf(attachment)?.mac ?? "");
    }
  }

  /** Does nothing, because peers are discovered on the physical network. */
  apply(_table: NetworkTable, _changes: TableChanges, _signal: AbortSignal): Promise<void> {
    return Promise.resolve();
  }

  async repair(_table: NetworkTable, signal: AbortSignal): Promise<readonly string[]> {
    const found: string[] = [];
    for (const { pid, attachments } of this.#attached.values())
      for (const attachment of attachments) {
        signal.throwIfAborted();
        found.push(...(await this.#repairAttachment(attachment, pid)));
      }
    return found;
  }

  stop(_options: { readonly remove: boolean }, _signal: AbortSignal): Promise<void> {
    this.#attached.clear();
    return Promise.resolve();
  }

  async #repairAttachment(attachment: AttachedNetwork, pid: number): Promise<readonly string[]> {
    try {
      return await this.#plug(attachment, pid);
    } catch (error) {
      if (hasProcessExited(pid)) return [];
      throw error;
    }
  }

  async #plug(attachment: AttachedNetwork, pid: number): Promise<readonly string[]> {
    const { network } = attachment;
    const device = deviceOf(attachment);
    if (device === undefined) throw preconditionError(`task has no IPv4 address on network ${network.name}`);
    const parent = network.options[PARENT_OPTION] ?? "";
    const links = rtnetlink.linksOf(await this.#space.list("host", rtnetlink.dumpLinks()));
    const link = links.find(({ name }) => name === parent);
    if (link === undefined)
      throw preconditionError(
        `parent interface ${parent} of network ${network.name} does not exist on this node; constrain its services to nodes that have it`,
      );
    const mtu = network.mtu > 0 ? Math.min(network.mtu, link.mtu) : link.mtu;
    const under = { kind: "device" as const, where: "host" as const, index: link.index, mtu, left: this.#left };
    const found = await ensureInterface(this.#space, { network: network.name, device, under, pid });
    if (!network.internal) await this.#addRoutes(device, { network, pid });
    return found;
  }

  /** Routes replies back through the network's gateway, which also becomes the default route if there is no other. */
  async #addRoutes(device: OverlayDevice, to: { readonly network: NetworkEntry; readonly pid: number }): Promise<void> {
    const { network, pid } = to;
    const link = await deviceIn(this.#space, { pid, mac: device.mac });
    if (link === undefined) return;
    const { index } = link;
    const table = interfaceTable(index);
    for (const { address } of device.addresses.filter((each) => isFamilySupported(each.address))) {
      const isV6 = address.includes(":");
      const via = network.gateways.find((each) => each.includes(":") === isV6);
      const subnet = network.subnets.find((each) => each.includes(":") === isV6);
      if (via === undefined || subnet === undefined) continue;
      const family = isV6 ? rtnetlink.AF.INET6 : rtnetlink.AF.INET;
      const everywhere = EVERYWHERE[isV6 ? "v6" : "v4"];
      const route = { to: everywhere, via, index, onlink: true };
      const routes = [
        { to: subnet, index, table },
        { ...route, table },
      ];
      await this.#space.route({ pid }, routes.map(rtnetlinkRouting.putRoute));
      const rule = { family, priority: table, table, from: `${address}/${isV6 ? 128 : 32}` };
      await this.#space.ensure({ pid }, [rtnetlinkRouting.addRule(rule)]);
      const known = rtnetlinkRouting.routesOf(await this.#space.list({ pid }, rtnetlinkRouting.dumpRoutes(family)));
      const hasDefaultRoute = known.some(
        (each) => each.to === everywhere && each.table === rtnetlinkRouting.MAIN_TABLE,
      );
      if (!hasDefaultRoute) await this.#space.route({ pid }, [rtnetlinkRouting.putRoute(route)]);
    }
  }
}
