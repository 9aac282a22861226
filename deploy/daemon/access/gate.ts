// Authorizes calls on the daemon that took them, and audits them. gRPC and the Docker API reach handlers
// only through the gate. Callers on the local sockets have full access. Users are looked up for every call.

import type { RestrictedImages } from "../../../agent/index.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { ControlService } from "../../../proto/gen/control.ts";
import { LocalService } from "../../../proto/gen/local.ts";
import { type CallRule, permissionOf, requirePermission } from "../../../proto/model/users/calls.ts";
import { limitedUser } from "../../../proto/model/users/permissions.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { type Call, invoke, rpcName } from "../../../proto/rpc/intercept.ts";
import type { Handlers, Service } from "../../../proto/rpc/methods.ts";
import { auditedControl } from "./audit/control-calls.ts";
import { auditedLocal } from "./audit/local-calls.ts";
import type { AuditLog } from "./audit/log.ts";
import type { GateDeps } from "./deps.ts";
import { restrictLocalImages, restrictedImages } from "./images/local.ts";
import { LOCAL_PERMISSIONS } from "./local-permissions.ts";
import { SignIns } from "./sign-ins.ts";
import { LimitedEvents } from "./view/events.ts";
import { restrictLocalReads } from "./view/local.ts";
import { deployerVolumes } from "./volumes.ts";

/** The calls that enter a task. */
const TASK_COMMANDS: Partial<Record<keyof ControlService, string>> = {
  exec: "exec",
  portForward: "port-forward",
  copyFiles: "cp",
};

export class Gate {
  readonly control: Handlers<ControlService>;
  readonly local: Handlers<LocalService>;
  readonly audit: AuditLog;
  readonly signIns: SignIns;
  readonly events: LimitedEvents = new LimitedEvents();
  readonly #deps: GateDeps;
  /** A denial passes through the gate twice if a route made the call. */
  readonly #audited = new WeakSet<Error>();

  constructor(deps: GateDeps) {
    this.#deps = deps;
    this.audit = deps.audit;
    this.signIns = new SignIns(deps);
    const control = this.#guard(ControlService, deps.control, async (call) => {
      // Forwarding reads the request, which records an exec. A viewer could then push real ones out of the log.
      const command = TASK_COMMANDS[call.name];
      if (command !== undefined) await this.authorize(call.context, ["deploy", command, "exec"]);
      if (call.name === "listAlerts") await this.audit.alertListing(call.context.caller);
      if (call.name === "checkImages") await this.audit.listing(call.context.caller, "outdated images");
      return invoke(deps.control, call);
    });
    this.control = auditedControl(control, deps);
    const local = this.#guard(LocalService, deps.local, async (call) => {
      const rule = LOCAL_PERMISSIONS[call.name];
      const context = await this.authorize(call.context, rule);
      const user = limitedUser(context);
      if (user === undefined) return invoke(deps.local, { ...call, context });
      const restrict = permissionOf(rule) === "deploy" ? restrictLocalImages : restrictLocalReads;
      return invoke<LocalService>(
        { ...restrict(deps, user), ...deployerVolumes(this.control, user) },
        { ...call, context },
      );
    });
    this.local = auditedLocal(local, deps.audit);
  }

  /** The node's images as a deployer may use them. */
  imagesOf(user: NormalizedUser): RestrictedImages {
    return restrictedImages(this.#deps, user);
  }

  /** Returns the context with its user. Throws Unauthenticated or PermissionDenied. */
  async authorize<C extends CallContext>(context: C, rule: CallRule): Promise<C> {
    const { caller, signal } = context;
    if (caller.kind === "local") return context;
    if (caller.kind !== "user") throw new SwarmError("Unauthenticated", "this request requires a user's credential");
    const user = await this.#deps.manager().users.authenticate(caller.keyHash, signal);
    requirePermission(user, rule);
    return { ...context, user };
  }

  /** Throws FailedPrecondition on a node that is not a manager. */
  isUser(name: string): boolean {
    return this.#deps.manager().users.has(name);
  }

  /** Writes the error to the audit log if it, or its cause, denied a user's call. Never rejects. */
  async auditFailure({ caller }: CallContext, call: string, error: unknown): Promise<void> {
    const denial = error instanceof Error && !isSwarmError(error) ? error.cause : error;
    if (caller.kind === "local" || !isSwarmError(denial, "PermissionDenied", "Unauthenticated")) return;
    if (this.#audited.has(denial)) return;
    this.#audited.add(denial);
    await this.audit.denial(caller, call, denial.message);
  }

  /** Local callers go straight to `handlers`, and all others to `serve`. */
  #guard<S extends Service>(service: S, handlers: Handlers<S>, serve: (call: Call<S>) => unknown): Handlers<S> {
    const fail = async ({ context, name }: Call<S>, error: unknown): Promise<never> => {
      await this.auditFailure(context, rpcName(name), error);
      throw error;
    };
    async function* stream(call: Call<S>): AsyncGenerator {
      try {
        yield* (await serve(call)) as AsyncIterable<unknown>;
      } catch (error) {
        await fail(call, error);
      }
    }
    const entries = Object.entries(service).map(([name, { responseStream }]) => [
      name,
      (input: unknown, context: CallContext): unknown => {
        const call = { name, input, context };
        if (context.caller.kind === "local") return invoke(handlers, call);
        return responseStream ? stream(call) : Promise.try(serve, call).catch((error: unknown) => fail(call, error));
      },
    ]);
    return Object.fromEntries(entries) as Handlers<S>;
  }
}
