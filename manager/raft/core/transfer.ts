// Leadership transfer (thesis 3.10): the leader brings the target up to date and then tells it to campaign. Proposals
// are dropped meanwhile. tick.ts aborts a transfer that takes longer than an election timeout.

import { NONE, type RaftId } from "../ids.ts";
import type { Message } from "../message.ts";
import type { Progress } from "../tracker/progress.ts";
import { sendAppend } from "./replicate.ts";
import type { Raft } from "./state.ts";

/** The message's sender is the transfer target. */
export function beginTransfer(raft: Raft, m: Message, progress: Progress): void {
  const to = m.from;
  const { term } = raft;
  if (progress.isLearner) {
    raft.trace({ kind: "transferToLearner", to, term });
    return;
  }
  if (raft.transferTo === to) {
    raft.trace({ kind: "transferRepeated", to, term });
    return;
  }
  if (raft.transferTo !== NONE) {
    raft.trace({ kind: "transferReplaced", to: raft.transferTo, term });
    raft.transferTo = NONE;
  }
  if (to === raft.id) {
    raft.trace({ kind: "transferToSelf", to, term });
    return;
  }
  raft.trace({ kind: "transferStarted", to, term });
  raft.electionElapsed = 0;
  raft.transferTo = to;
  if (progress.match === raft.log.lastIndex()) sendTimeoutNow(raft, { to, caughtUp: "already" });
  else sendAppend(raft, to);
}

/** Tells the transfer target to campaign once it has acknowledged all entries. */
export function finishTransfer(raft: Raft, m: Message, progress: Progress): void {
  if (m.from !== raft.transferTo || progress.match !== raft.log.lastIndex()) return;
  sendTimeoutNow(raft, { to: m.from, caughtUp: "just" });
}

function sendTimeoutNow(raft: Raft, wish: { readonly to: RaftId; readonly caughtUp: "already" | "just" }): void {
  raft.send({ type: "timeoutNow", to: wish.to });
  raft.trace({ kind: "timeoutNowSent", to: wish.to, caughtUp: wish.caughtUp });
}
