// The leader's view of one member's log, which determines what it may send (thesis 10.2.1). In state `probe` it
// searches for the last matching index, one append at a time. In `replicate` it pipelines appends within a window. In
// `snapshot` it waits for a snapshot to arrive. Followers also keep a Progress per member, but only leaders update it.
// Invariants: match < next, and sentCommit < next whenever the peer could act on it.

import type { Index } from "../ids.ts";
import type { Inflights } from "./inflights.ts";

export type ProgressState = "probe" | "replicate" | "snapshot";

export interface ProgressStart {
  readonly match: Index;
  readonly next: Index;
  readonly isLearner: boolean;
  readonly recentActive: boolean;
  readonly inflights: Inflights;
}

export class Progress {
  /** The highest index known to be replicated on the peer. */
  match: Index;
  /** The index of the next entry to send. */
  next: Index;
  /** The highest commit index sent to the peer. */
  sentCommit: Index = 0;
  state: ProgressState = "probe";
  /** The index of the snapshot in flight, or 0 outside the snapshot state. */
  pendingSnapshot: Index = 0;
  /** Whether the peer has responded since the last quorum check. */
  recentActive: boolean;
  /** While true, no entries are sent until the peer responds, because a probe is outstanding or the window is full. */
  msgAppFlowPaused = false;
  readonly isLearner: boolean;
  readonly inflights: Inflights;

  constructor(start: ProgressStart) {
    this.match = start.match;
    this.next = start.next;
    this.isLearner = start.isLearner;
    this.recentActive = start.recentActive;
    this.inflights = start.inflights;
  }

  /** Returns a copy for a promoted or demoted peer, keeping what is known about its log. */
  as(kind: { readonly isLearner: boolean }): Progress {
    const { match, next, recentActive, inflights } = this;
    const copy = new Progress({ match, next, recentActive, inflights, isLearner: kind.isLearner });
    copy.state = this.state;
    copy.sentCommit = this.sentCommit;
    copy.pendingSnapshot = this.pendingSnapshot;
    copy.msgAppFlowPaused = this.msgAppFlowPaused;
    return copy;
  }

  #enter(state: ProgressState): void {
    this.state = state;
    this.msgAppFlowPaused = false;
    this.pendingSnapshot = 0;
    this.inflights.reset();
  }

  /** Restarts probing from the match index or the index of the snapshot that was sent. */
  becomeProbe(): void {
    const received = this.state === "snapshot" ? this.pendingSnapshot : 0;
    this.#enter("probe");
    this.next = Math.max(this.match, received) + 1;
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
  }

  becomeReplicate(): void {
    this.#enter("replicate");
    this.next = this.match + 1;
  }

  /** Records that a snapshot was sent. Only heartbeats follow until it is reported or superseded. */
  becomeSnapshot(index: Index): void {
    this.#enter("snapshot");
    this.pendingSnapshot = index;
    this.next = index + 1;
    this.sentCommit = index;
  }

  /** Records that `count` entries, starting at `next`, were sent. */
  onEntriesSent(count: number, bytes: number): void {
    if (this.state === "replicate") {
      if (count > 0) {
        // Advance optimistically. A rejection or an unreachable report resets it.
        this.next += count;
        this.inflights.add({ index: this.next - 1, bytes });
      }
      this.msgAppFlowPaused = this.inflights.full();
    } else if (count > 0) {
      this.msgAppFlowPaused = true;
    }
  }

  /** Whether sending this commit index would let the peer commit more of the entries that it was sent. */
  canBumpCommit(commit: Index): boolean {
    return commit > this.sentCommit && this.sentCommit < this.next - 1;
  }

  onCommitSent(commit: Index): void {
    this.sentCommit = commit;
  }

  /** Records an acknowledgement up to the index. Returns false if it is stale. */
  maybeUpdate(index: Index): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = Math.max(this.next, index + 1);
    this.msgAppFlowPaused = false;
    return true;
  }

  /**
   * Lowers `next` after the peer rejected the append that followed `rejected`. The logs may match up to `matchHint`.
   * Returns false if the rejection is stale.
   */
  maybeDecreaseTo(answer: { readonly rejected: Index; readonly matchHint: Index }): boolean {
    const { rejected, matchHint } = answer;
    if (this.state === "replicate") {
      if (rejected <= this.match) return false;
      this.next = this.match + 1;
    } else {
      if (rejected !== this.next - 1) return false;
      this.next = Math.max(Math.min(rejected, matchHint + 1), this.match + 1);
      this.msgAppFlowPaused = false;
    }
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
    return true;
  }

  /** Whether appends with entries must wait. */
  isPaused(): boolean {
    return this.state === "snapshot" || this.msgAppFlowPaused;
  }
}
