// The variables that the cluster stores for a stack. A value reaches a page only when its user asks for it.

import type { Stream, View } from "./common.ts";

export interface VariableAction {
  readonly kind: "stack-variable";
  readonly stack: string;
  readonly name: string;
  /** Null deletes the variable. */
  readonly value: string | null;
}

export interface VariableViews {
  /** The names, sorted. Null if the stack stores none. */
  readonly stackVariables: View<{ readonly stack: string }, readonly string[] | null>;
}

export interface VariableStreams {
  /** Sends the value once. */
  readonly variableValue: Stream<{ readonly stack: string; readonly name: string }, string>;
}
