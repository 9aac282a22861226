// What each kind of action provides. Its operations get the user's client, and no files or variables of this host.

import type { WarningText } from "../../../../proto/base/warning.ts";
import type { ControlService } from "../../../../proto/gen/control.ts";
import type { OperationClient } from "../../../client/operation.ts";
import type { Plan, Result } from "../../api/actions.ts";
import type { StreamContext } from "../handlers.ts";
import type { CliCommand } from "./command.ts";
import type { Fields } from "./fields.ts";

export type Rpc = keyof ControlService;

export type Caller = Pick<StreamContext, "client" | "env" | "signal">;

export interface Target<A> {
  /** The action, with the object's name in place of its ID if the name is unambiguous. */
  readonly action: A;
  /** Changes with the object's specification, but not with its status. */
  readonly state: string;
  /** The object is a service or node, and the operation must read no other state before it writes. */
  readonly isPinned?: boolean;
}

export interface ActionContext {
  readonly client: OperationClient;
  /** Locates the user's own registry credentials. */
  readonly env: Caller["env"];
  /** Adds a warning to a plan, or output to a run. */
  readonly print: (text: string) => void;
  /** Receives the current status of a run, which may repeat lines of the previous one. */
  readonly status: (lines: readonly string[]) => void;
  /** The run continues, but will not do all that was requested. */
  readonly fail: () => void;
}

export interface Draft extends Partial<Omit<Plan, "token" | "omitted" | "warnings">> {
  readonly warnings?: readonly WarningText[];
  /** If the target's state, the changes or this differ when the user confirms, the new plan is shown instead. */
  readonly dependsOn?: unknown;
}

export interface ActionHandler<A> {
  /** The calls that change the cluster. A role needs all of them, and the action is accepted once one succeeds. */
  readonly writes: readonly Rpc[];
  /** Checks what a page sent. The `kind` is one of this handler's. */
  parse(fields: Fields): A;
  read(client: OperationClient, action: A): Promise<Target<A>>;
  command(action: A): CliCommand;
  plan(context: ActionContext, action: A): Draft | Promise<Draft>;
  run(context: ActionContext, action: A): Promise<Result>;
}
