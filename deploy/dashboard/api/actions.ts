// The actions that a page can plan and run, and the views behind their buttons and forms.

import type { Stream, View } from "./common.ts";
import type { CreateFileAction, SetFileAction } from "./files.ts";
import type { CancelOperationAction } from "./operations.ts";
import type { Failure } from "./protocol.ts";
import type { PromoteStackAction, RollbackStackAction } from "./releases.ts";
import type { StackAction } from "./stack-files.ts";
import type { TrashAction } from "./trash.ts";
import type { UserAccessAction, UserEdit } from "./users.ts";
import type { VariableAction } from "./variables.ts";
import type { VolumeAction } from "./volumes.ts";

export type Limit = "limit-cpu" | "limit-memory" | "limit-pids" | "reserve-cpu" | "reserve-memory";
export type Variable = readonly [name: string, value: string];

export type TextFields = Readonly<Record<string, string>>;

export interface PairEdits {
  readonly set: readonly Variable[];
  readonly remove: readonly string[];
}

export interface RouteEdit {
  readonly kind: "route";
  /** A host of the route, with its path. Empty adds a route. */
  readonly route: string;
  /** The edited ones of a RouteForm. */
  readonly fields: TextFields;
  /** The keys of the options to remove. */
  readonly drop: readonly string[];
  /** Further options, as in `--route`. */
  readonly add: string;
}

/** Values are text as typed. */
export type ServiceEdit =
  | { readonly kind: "scale"; readonly replicas: string; readonly endsAutoscaling?: boolean }
  /** An empty `canary` updates all tasks. */
  | { readonly kind: "image"; readonly image: string; readonly canary: string }
  | ({ readonly kind: "env" } & PairEdits)
  | { readonly kind: "limits"; readonly limits: Readonly<Partial<Record<Limit, string>>> }
  | { readonly kind: "restart" | "run" };

export type ServiceChange =
  | ServiceEdit
  | RouteEdit
  | { readonly kind: "remove-route"; readonly route: string }
  /** The edited keys of `--autoscale`. An empty value removes one. */
  | { readonly kind: "autoscale"; readonly fields: TextFields }
  /** Revision 0 is the previous specification. */
  | { readonly kind: "rollback"; readonly revision: number }
  | { readonly kind: "promote" }
  | { readonly kind: "pause" }
  | { readonly kind: "resume" };

export type ServiceAction = ServiceChange & { readonly service: string };

export interface RemoveServiceAction {
  readonly kind: "remove-service";
  readonly service: string;
}

export interface MaintenanceModeAction {
  readonly kind: "maintenance";
  readonly service: string;
  readonly route: string;
  readonly enabled: boolean;
}

export interface LabelsAction extends PairEdits {
  readonly kind: "labels";
  readonly node: string;
}

export interface NodeAction {
  readonly kind: "drain" | "activate";
  readonly node: string;
}

export type Action =
  | ServiceAction
  | RemoveServiceAction
  | MaintenanceModeAction
  | CreateFileAction
  | SetFileAction
  | LabelsAction
  | NodeAction
  | CancelOperationAction
  | StackAction
  | RollbackStackAction
  | PromoteStackAction
  | VariableAction
  | TrashAction
  | UserEdit
  | UserAccessAction
  | VolumeAction;

export interface PlannedTaskRow {
  readonly change: "Keep" | "Create" | "Replace" | "Remove";
  readonly name: string;
  readonly node: string;
  /** Why the task could not be scheduled. */
  readonly error: string;
}

export interface Plan {
  /** Identifies what was planned. A run needs it. */
  readonly token: string;
  /** What happens beyond the listed changes. */
  readonly note: string;
  /** What the action destroys. The user confirms by typing the name. */
  readonly loss?: { readonly name: string; readonly text: string };
  /** Lines that start with +, -, ~ or =, after any indentation. */
  readonly changes: readonly string[];
  readonly tasks: readonly PlannedTaskRow[];
  readonly summary: string;
  readonly warnings: readonly string[];
  /** The number of changes, tasks and warnings that were left out. */
  readonly omitted: number;
}

export type Result =
  | { readonly kind: "done" }
  /** The change is stored, and its effect is still to come. */
  | { readonly kind: "pending"; readonly reason: string }
  /** "rejected" changed nothing, "failed" came after the change was stored, and "unknown" may be any outcome. */
  | { readonly kind: "rejected" | "failed" | "unknown"; readonly error: Failure };

export type ActionItem =
  | { readonly type: "command"; readonly command: string }
  /** Ends the stream. In a run, it means that the plan has changed and nothing was done. */
  | { readonly type: "plan"; readonly plan: Plan }
  /** `output` holds the latest lines. */
  | { readonly type: "progress"; readonly isAccepted: boolean; readonly output: readonly string[] }
  | { readonly type: "result"; readonly result: Result };

export interface ServiceAbilities {
  /** Empty outside a stack. */
  readonly stack: string;
  readonly isJob: boolean;
  readonly canScale: boolean;
  readonly hasPrevious: boolean;
  readonly update: "none" | "running" | "paused" | "canary";
}

export interface ServiceForm {
  readonly isJob: boolean;
  readonly replicas: number;
  readonly autoscale: TextFields | undefined;
  readonly image: string;
  readonly env: readonly Variable[];
  /** Empty if not set. */
  readonly limits: Readonly<Record<Limit, string>>;
}

export interface RouteForm {
  /** host, path, port and tls. */
  readonly fields: TextFields;
  /** The keys of its other options. */
  readonly options: readonly string[];
}

export interface ActionViews {
  readonly routeForm: View<{ readonly service: string; readonly route: string }, RouteForm>;
  readonly nodeLabels: View<{ readonly node: string }, readonly Variable[]>;
  readonly serviceAbilities: View<{ readonly service: string }, ServiceAbilities>;
  readonly serviceForm: View<{ readonly service: string }, ServiceForm>;
  readonly nodeAbilities: View<
    { readonly node: string },
    { readonly name: string; readonly canDrain: boolean; readonly canActivate: boolean }
  >;
}

export interface ActionStreams {
  /** `action` is an Action as JSON. It is only planned, unless the token of its current plan is given. */
  readonly action: Stream<{ readonly action: string; readonly token: string; readonly typedName?: string }, ActionItem>;
}
