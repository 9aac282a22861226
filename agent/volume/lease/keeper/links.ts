// The keeper's connections. Each lease has one that its daemons relay, and a direct one from the standby to the home's
// image port. The home renews over the relayed one only while the direct one is silent.

import { Socket } from "node:net";
import { copySocket } from "../../../../native/index.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { SHORT } from "../../../../proto/model/volume/lease.ts";
import { type Handover, type Message, grantIn, onMessages, renewalIn, send } from "./channel.ts";
import { dialHome, greetStandby, keyOf } from "./direct.ts";
import type { Keeper } from "./keeper.ts";
import type { Route } from "./renewer.ts";
import { closeWithTunnel } from "./tunnel.ts";
import type { Orders } from "./types.ts";

/** After this silence on the direct connection, the standby dials another, and then the home uses the relayed one. */
const REDIAL_AFTER_MS = 1_200;
const RELAY_AFTER_MS = 2_000;
/** A relayed renewal delays a failover, so the first direct connection of a lease gets more time. */
const FIRST_DIRECT_MS = 5_000;
const DIAL_PAUSE_MS = 300;
const HANDSHAKES_MAX = 64;

interface Link extends Partial<Record<Route, Socket>> {
  /** When the direct connection last delivered a message. */
  heardMs: number;
  /** When the home next renews, or the standby may next dial. */
  dueMs: number;
}

export class KeeperLinks {
  readonly #keeper: Keeper;
  readonly #clock: Clock;
  /** By lease ID. */
  readonly #links = new Map<string, Link>();
  #orders: Orders | undefined;
  #handshakes = 0;

  constructor(keeper: Keeper, clock: Clock) {
    this.#keeper = keeper;
    this.#clock = clock;
  }

  /** Follows the orders, and renews and dials where that is due. Returns false if there are no orders. */
  step(): boolean {
    const orders = (this.#orders = this.#keeper.follow());
    if (orders === undefined) return false;
    const nowMs = this.#clock.monotonicMs();
    for (const [id, { direct, relayed }] of this.#links)
      if (!(id in orders.homes || id in orders.standbys) && this.#links.delete(id))
        for (const socket of [direct, relayed]) socket?.destroy();
    for (const [id, { hasWriters }] of Object.entries(orders.homes)) {
      const heardMs = hasWriters ? nowMs : nowMs + FIRST_DIRECT_MS - RELAY_AFTER_MS;
      const link = this.#links.getOrInsert(id, { heardMs, dueMs: 0 });
      if (nowMs >= link.dueMs) this.#renew(id, link);
    }
    for (const [leaseId, { home }] of Object.entries(orders.standbys)) {
      const link = this.#links.getOrInsert(leaseId, { heardMs: -Infinity, dueMs: 0 });
      const key = this.#keeper.granter(leaseId)?.key;
      const isSilent = link.direct?.destroyed !== false || nowMs - link.heardMs > REDIAL_AFTER_MS;
      if (home === undefined || key === undefined || !isSilent || nowMs < link.dueMs) continue;
      link.dueMs = Infinity;
      void dialHome(home, { leaseId, key, clock: this.#clock }).then((socket) => {
        link.dueMs = this.#clock.monotonicMs() + (socket === undefined ? DIAL_PAUSE_MS : REDIAL_AFTER_MS);
        if (socket !== undefined) this.#attachDirect({ leaseId, tunnel: home.tunnel }, socket);
      });
    }
    return true;
  }

  /** Takes a connection from the daemon. */
  accept(local: Socket): void {
    let take = (first: Message): void => {
      const { leaseId, socket, tunnel } = first as unknown as Handover;
      take = (message) => this.#take(leaseId, "relayed", message);
      // The daemon may have published the lease since the last step.
      this.step();
      if (socket === undefined) this.#relay(local, leaseId);
      else this.#takeOver(local, { leaseId, socket, tunnel });
    };
    // An error is followed by "close".
    local.on("error", () => undefined);
    onMessages(local, (message) => take(message));
  }

  #relay(local: Socket, leaseId: string): void {
    const key = this.#homeKey(leaseId);
    this.#attach(leaseId, "relayed", local);
    if (key !== undefined) send(local, { key });
  }

  /** The daemon closes `local` once it has closed its copy of the socket, from which it could otherwise still read. */
  #takeOver(local: Socket, { leaseId, socket, tunnel }: Required<Handover>): void {
    const key = this.#homeKey(leaseId);
    const fd = this.#handshakes < HANDSHAKES_MAX && key !== undefined ? copySocket(socket.pid, socket) : undefined;
    if (fd === undefined || key === undefined) return void local.destroy();
    this.#handshakes += 1;
    send(local, {});
    local.once("close", () => {
      const plain = new Socket({ fd }).on("error", () => undefined);
      void greetStandby(plain, { leaseId, key, clock: this.#clock }).then((secure) => {
        this.#handshakes -= 1;
        if (secure !== undefined) this.#attachDirect({ leaseId, tunnel }, secure);
      });
    });
  }

  #homeKey(leaseId: string): string | undefined {
    const orders = this.#orders;
    return orders && Object.hasOwn(orders.homes, leaseId) ? keyOf({ leaseId, secret: orders.secret }) : undefined;
  }

  /** Closes the socket and returns undefined if the lease has ended. */
  #attach(leaseId: string, route: Route, socket: Socket): Link | undefined {
    const link = this.#links.get(leaseId);
    if (link === undefined) return void socket.destroy();
    link[route]?.destroy();
    link[route] = socket;
    return link;
  }

  #attachDirect({ leaseId, tunnel }: Handover, socket: Socket): void {
    const link = this.#attach(leaseId, "direct", socket);
    if (link === undefined) return;
    if (tunnel !== undefined) closeWithTunnel(socket, tunnel, this.#clock);
    link.heardMs = Math.max(link.heardMs, this.#clock.monotonicMs() - REDIAL_AFTER_MS);
    onMessages(socket, (message) => this.#take(leaseId, "direct", message));
    if (this.#homeKey(leaseId) !== undefined) this.#renew(leaseId, link);
  }

  #renew(leaseId: string, link: Link): void {
    const nowMs = this.#clock.monotonicMs();
    link.dueMs = nowMs + SHORT.renewMs;
    for (const route of nowMs - link.heardMs > RELAY_AFTER_MS
      ? (["direct", "relayed"] as const)
      : ["direct" as const]) {
      const [socket, renewal] = [link[route], this.#keeper.renewal(leaseId, route)];
      if (socket !== undefined && renewal !== undefined) send(socket, renewal);
    }
  }

  #take(leaseId: string, route: Route, message: Message): void {
    const link = this.#links.get(leaseId);
    const socket = link?.[route];
    if (link === undefined || socket === undefined) return;
    if (route === "direct") link.heardMs = this.#clock.monotonicMs();
    const granter = this.#keeper.granter(leaseId);
    const [renewal, grant, { key }] = [renewalIn(message), grantIn(message), message];
    if (grant !== undefined) this.#keeper.take(leaseId, grant);
    if (granter === undefined) return;
    // An empty response shows that the connection works.
    if (renewal !== undefined) send(socket, granter.answer(renewal) ?? {});
    else if (typeof key === "string" && /^[\da-f]{64}$/.test(key)) granter.setKey(key);
  }
}
