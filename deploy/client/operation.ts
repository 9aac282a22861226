// What all operations share. An operation is a function `(client, request, onProgress)` that resolves when the request
// has been carried out. It prints nothing, and reads no flags, terminal or process state.

import type { Clock } from "../../proto/base/clock.ts";
import { type WarningText, labeled } from "../../proto/base/warning.ts";
import type { DaemonClient } from "./client.ts";

export interface OperationClient extends DaemonClient {
  /** Ends the operation's calls and waits. The cluster goes on with what it has accepted. */
  readonly signal: AbortSignal;
  /** Times all waits. */
  readonly clock: Clock;
  /** Unix time in milliseconds. */
  now(): number;
}

export interface Warning {
  readonly kind: "warning";
  readonly message: WarningText;
}

/** Receives an operation's progress in order. */
export type OnProgress<Event extends { readonly kind: string } = never> = (event: Event | Warning) => void;

export function reportWarnings(onProgress: OnProgress, messages: Iterable<WarningText>): void {
  for (const message of messages) onProgress({ kind: "warning", message });
}

/** For warnings that the daemon sends without a label. */
export function reportLabeled(onProgress: OnProgress, messages: readonly WarningText[]): void {
  for (const message of messages) onProgress({ kind: "warning", message: labeled(message) });
}
