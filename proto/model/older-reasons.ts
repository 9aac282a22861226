// Derives reasons from the messages of releases up to 0.3.0, which neither send nor store any. No other file may match
// tsswarm's own text. The patterns are copies of released wording, so they do not follow today's messages.

import type { ErrorCode } from "../base/errors.ts";
import { type Reason, because } from "../base/reason.ts";

/** The first match counts. */
const ERRORS: readonly (readonly [RegExp, Reason])[] = [
  [/does not know this call|^page not found$/, because("unimplemented")],
  [/(cluster|manager) has no leader/, because("no-leader")],
  [/^this manager was removed from the cluster's managers$/, because("manager-removed")],
  [/^This node is not a swarm manager\. Worker nodes/, because("worker-node")],
  [/^This node is not (a swarm manager|part of a swarm)/, because("not-in-cluster")],
  [/^this node is not a swarm manager yet/, because("no-cluster-yet")],
  [/^No such image/, because("no-such-image")],
  [/^network .* \(until its update is complete\)$/, because("needed-by-update")],
  [/exec: .*(executable file not found|no such file or directory)/, because("exec-failed", { errno: "ENOENT" })],
  [/exec: .*permission denied/, because("exec-failed", { errno: "EACCES" })],
  [/exec: .*is a directory/, because("exec-failed", { errno: "EISDIR" })],
];

/** For the transports, when an error arrives from a peer that sends no reasons. */
export function olderErrorReason(code: ErrorCode, message: string): Reason | undefined {
  const reason = ERRORS.find(([pattern]) => pattern.test(message))?.[1];
  return reason ?? (code === "Unavailable" && /\bleader/.test(message) ? because("leader-lost") : undefined);
}

/** For a warning in the stream of events. */
export function olderWarningReason(warning: string): Reason | undefined {
  return warning.includes("back to") ? because("history-start") : undefined;
}

/** Whether an older CLI failed because it lacks the command. */
export function isOlderCommandUnknown(stderr: string): boolean {
  return stderr.includes("unknown command");
}
