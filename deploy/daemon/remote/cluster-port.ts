// Shares a manager's cluster port between nodes and users. Nodes of every release send the TLS server name
// "swarm-manager". While the cluster has users, routers reach the dashboard with "swarm-dashboard", and all other
// connections go to the users' TLS server.

import type { Socket } from "node:net";
import type { GroupManager } from "../../../manager/index.ts";
import { AssertionError } from "../../../proto/base/assert.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { DASHBOARD_SERVER_NAME } from "../../../proto/model/routes/dashboard.ts";
import { ROLE_UNITS } from "../../../proto/rpc/tls.ts";
import { peekServerName } from "./client-hello.ts";
import { Pacer } from "./pacer.ts";
import { UserAdmission } from "./user-admission.ts";
import { UserServer, type UserServerOptions } from "./user-server.ts";

const HELLO_MS = 10_000;
/** TLS handshakes per source address. Many nodes may share one, and they reconnect together after an election. */
const NODE_RATE = { perSecond: 200, burst: 2_000 } as const;
export const USER_RATE = { perSecond: 50, burst: 200 } as const;

export interface ClusterPortOptions extends UserServerOptions {
  readonly manager: Pick<GroupManager, "hasMajority"> & {
    readonly users: Pick<GroupManager["users"], "exist" | "find" | "serverIdentity">;
  };
  /** This manager's addresses, for its certificate. */
  readonly hosts: readonly string[];
  readonly toDashboard: (socket: Socket) => void;
}

export class ClusterPort {
  readonly admission: UserAdmission;
  readonly #options: ClusterPortOptions;
  readonly #users: UserServer;
  readonly #pacers: Readonly<Record<"nodes" | "users", Pacer>>;

  constructor(options: ClusterPortOptions) {
    this.#options = options;
    this.admission = new UserAdmission(options);
    this.#users = new UserServer(options, this.admission);
    this.#pacers = { nodes: new Pacer(options.clock, NODE_RATE), users: new Pacer(options.clock, USER_RATE) };
  }

  /** Takes a new connection, and calls `toNodes` unless it is for users. */
  route(socket: Socket, toNodes: () => void): void {
    if (!this.#options.manager.users.exist()) {
      toNodes();
      return;
    }
    void this.#sort(socket, toNodes).catch((error: unknown) => {
      if (error instanceof AssertionError) throw error;
      if (!socket.destroyed) this.#options.logger.warn("failed to accept a connection", { error: errorText(error) });
      socket.destroy();
    });
  }

  close(): void {
    this.admission.close();
  }

  async #sort(socket: Socket, toNodes: () => void): Promise<void> {
    const { clock, hosts, manager } = this.#options;
    const closed = new AbortController();
    socket.once("close", () => closed.abort());
    const source = socket.remoteAddress ?? "";
    const cancel = clock.after(HELLO_MS, () => socket.destroy());
    const name = await peekServerName(socket).finally(cancel);
    const side = name === ROLE_UNITS.manager ? "nodes" : "users";
    const hasTurn = name !== undefined && (await this.#pacers[side].turn(source, closed.signal));
    if (hasTurn && name === DASHBOARD_SERVER_NAME) {
      this.#options.toDashboard(socket);
      return;
    }
    const identity = hasTurn && side === "users" ? await manager.users.serverIdentity(hosts) : undefined;
    if (!hasTurn || socket.destroyed) socket.destroy();
    else if (identity === undefined) toNodes();
    else this.#users.accept(socket, identity);
  }
}
