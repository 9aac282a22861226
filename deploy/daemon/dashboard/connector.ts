// Gives the dashboard's process a connection to the Docker API as the user of a ticket.

import type { Socket } from "node:net";
import { socketPair } from "../../../native/index.ts";
import { AssertionError } from "../../../proto/base/assert.ts";
import { errorData, exhausted, unavailable } from "../../../proto/base/errors.ts";
import type { UserAdmission } from "../remote/user-admission.ts";
import type { ServerProcess } from "./server-process.ts";
import type { Tickets } from "./tickets.ts";

/** For each credential, so that one user cannot lock the others out. */
const PENDING_MAX = 128;

export class Connector {
  readonly #users: Pick<UserAdmission, "accept" | "authenticate">;
  readonly #tickets: Tickets;
  readonly #pending = new Map<string, number>();

  constructor(users: Pick<UserAdmission, "accept" | "authenticate">, tickets: Tickets) {
    this.#users = users;
    this.#tickets = tickets;
  }

  /** Sends a connection or the reason why there is none. */
  async answer(
    to: Pick<ServerProcess, "send">,
    { id, ticket }: { readonly id: number; readonly ticket: string },
  ): Promise<void> {
    this.#count(ticket, 1);
    try {
      to.send({ type: "connection", id }, await this.#open(ticket));
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      to.send({ type: "rejected", id, ...errorData(error) });
    } finally {
      this.#count(ticket, -1);
    }
  }

  async #open(ticket: string): Promise<Socket> {
    const caller = this.#tickets.callerOf(ticket);
    if ((this.#pending.get(ticket) ?? 0) > PENDING_MAX)
      throw exhausted(`user ${caller.name} is opening too many connections; try again later`);
    const user = await this.#users.authenticate(caller);
    const [near, far] = socketPair();
    // Its reader in the dashboard's process sees any error.
    far.on("error", () => undefined);
    try {
      if (this.#users.accept(near, caller, user)) return far;
      throw unavailable("this node is no longer a manager");
    } catch (error) {
      near.destroy();
      far.destroy();
      throw error;
    }
  }

  #count(ticket: string, change: number): void {
    const count = (this.#pending.get(ticket) ?? 0) + change;
    if (count === 0) this.#pending.delete(ticket);
    else this.#pending.set(ticket, count);
  }
}
