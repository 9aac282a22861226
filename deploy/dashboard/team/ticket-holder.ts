// Turns the daemon's tickets into Access objects, whose connections the daemon passes to this process.

import type { Socket } from "node:net";
import { abortable } from "../../../proto/base/abort.ts";
import { SwarmError, unavailable } from "../../../proto/base/errors.ts";
import { daemonError } from "../../client/errors.ts";
import { openDialedClient } from "../../client/transport/remote/dialed.ts";
import { closeOnAbort } from "../../client/transport/remote/link.ts";
import type { Access } from "../server/access.ts";
import type { DaemonMessage, ServerMessage } from "./messages.ts";

export class TicketHolder {
  readonly #cluster: string;
  readonly #send: (message: ServerMessage) => void;
  /** The daemon limits the number of tickets, and revokes each one in the end. */
  readonly #tickets = new Map<string, { readonly access: Access; readonly ended: AbortController }>();
  readonly #dialing = new Map<number, PromiseWithResolvers<Socket>>();
  #lastId = 0;

  constructor(cluster: string, send: (message: ServerMessage) => void) {
    this.#cluster = cluster;
    this.#send = send;
  }

  /** Returns the same object for the same ticket. */
  accessOf(ticket: string, user?: string): Access {
    const known = this.#tickets.get(ticket);
    if (known !== undefined) return known.access;
    const ended = new AbortController();
    const access: Access = {
      cluster: this.#cluster,
      user,
      connect: (signal) => openDialedClient("the manager", (until) => this.#dial(ticket, until), signal),
      env: undefined,
      signal: ended.signal,
    };
    this.#tickets.set(ticket, { access, ended });
    return access;
  }

  revoke({ reason, ticket }: Extract<DaemonMessage, { type: "revoke" }>): void {
    this.#tickets.get(ticket)?.ended.abort(new SwarmError("Unauthenticated", reason));
    this.#tickets.delete(ticket);
  }

  /** Takes the daemon's answer to a request for a connection. */
  settle(answer: Extract<DaemonMessage, { type: "connection" | "rejected" }>, socket: Socket | undefined): void {
    const dialing = this.#dialing.get(answer.id);
    this.#dialing.delete(answer.id);
    if (dialing === undefined) socket?.destroy();
    else if (answer.type === "rejected")
      dialing.reject(daemonError(answer.code, answer.message, { reason: answer.reason }));
    else if (socket === undefined) dialing.reject(unavailable("the manager closed the connection"));
    else dialing.resolve(socket);
  }

  async #dial(ticket: string, signal: AbortSignal): Promise<Socket> {
    signal.throwIfAborted();
    const id = ++this.#lastId;
    const dialing = Promise.withResolvers<Socket>();
    this.#dialing.set(id, dialing);
    this.#send({ type: "connect", id, ticket });
    const connected = dialing.promise.then((socket) => {
      closeOnAbort(socket, signal);
      return socket;
    });
    return abortable(connected, signal);
  }
}
