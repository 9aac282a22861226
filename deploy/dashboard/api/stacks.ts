// The views of the stack pages.

import type { NoParams, Status, View } from "./common.ts";
import type { ServiceRow } from "./services.ts";

export interface DeploymentSummary {
  readonly number: number;
  readonly status: Status;
  readonly author: string;
  readonly startedAtMs: number;
  readonly reason: string;
  readonly failedTaskId: string;
  readonly canCancel: boolean;
}

export interface StackRow {
  readonly name: string;
  readonly status: Status;
  readonly services: readonly Pick<ServiceRow, "name" | "sites" | "status">[];
  /** Undefined for a past time, and if managers have no recent one. */
  readonly deployment: DeploymentSummary | undefined;
  /** When the stack is removed with its volumes. */
  readonly expiry: { readonly status: "expired" | "paused" | "scheduled"; readonly atMs: number } | undefined;
}

export interface Stack extends StackRow {
  readonly services: readonly ServiceRow[];
  readonly networks: readonly string[];
  readonly secrets: readonly string[];
  readonly configs: readonly string[];
  readonly volumes: readonly string[];
}

export interface StepRow {
  readonly id: string;
  /** Such as "Update service shop_web". */
  readonly title: string;
  readonly status: Status;
  /** The services that it waits for. */
  readonly after: readonly string[];
  readonly message: string;
}

export interface StackViews {
  readonly stacks: View<NoParams, readonly StackRow[]>;
  /** Null if there is no such stack. */
  readonly stack: View<{ readonly stack: string }, Stack | null>;
  /** The steps of the stack's latest deployment. */
  readonly stackSteps: View<{ readonly stack: string }, readonly StepRow[]>;
}
