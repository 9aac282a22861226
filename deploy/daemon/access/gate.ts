// Authorizes calls on the daemon that took them. gRPC and the Docker API reach handlers only through the gate. Callers
// on the local sockets have full access. Users are looked up for every call.

import { SwarmError } from "../../../proto/base/errors.ts";
import type { ControlService } from "../../../proto/gen/control.ts";
import { LocalService } from "../../../proto/gen/local.ts";
import { type Permission, limitedUser, requirePermission } from "../../../proto/model/users/permissions.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { intercept, invoke, rpcName } from "../../../proto/rpc/intercept.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import type { GateDeps } from "./deps.ts";
import { restrictLocalImages } from "./images/local.ts";
import { LOCAL_PERMISSIONS } from "./local-permissions.ts";
import { restrictLocalReads } from "./view/local.ts";

export class Gate {
  readonly control: Handlers<ControlService>;
  readonly local: Handlers<LocalService>;
  readonly #deps: GateDeps;

  constructor(deps: GateDeps) {
    this.#deps = deps;
    this.control = deps.control;
    this.local = intercept(LocalService, async (call) => {
      const permission = LOCAL_PERMISSIONS[call.name];
      const context = await this.authorize(call.context, permission, rpcName(call.name));
      const user = limitedUser(context);
      if (user === undefined) return invoke(deps.local, { ...call, context });
      const restrict = permission === "deploy" ? restrictLocalImages : restrictLocalReads;
      return invoke(restrict(deps, user), { ...call, context });
    });
  }

  /** Returns the context with its user. Throws Unauthenticated or PermissionDenied. `call` names the RPC or route. */
  async authorize<C extends CallContext>(context: C, permission: Permission, call: string): Promise<C> {
    const { caller, signal } = context;
    if (caller.kind === "local") return context;
    if (caller.kind !== "user") throw new SwarmError("Unauthenticated", `${call} requires a user's credential`);
    const user = await this.#deps.manager().users.authenticate(caller.keyHash, signal);
    requirePermission(user, permission, call);
    return { ...context, user };
  }
}
