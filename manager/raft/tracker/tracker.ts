// Tracks the active configuration, each member's progress, and the votes of the current election, and computes quorum
// results from them.
// Invariant: `progress` has exactly the members of the configuration.

import type { ConfState } from "../conf-state.ts";
import type { Index, RaftId } from "../ids.ts";
import type { VoteResult } from "../quorum/majority.ts";
import { type Configuration, EMPTY_CONFIGURATION, ascending, toConfState } from "./configuration.ts";
import { Inflights, type WindowSize } from "./inflights.ts";
import { Progress } from "./progress.ts";

export class ProgressTracker {
  config: Configuration = EMPTY_CONFIGURATION;
  progress: ReadonlyMap<RaftId, Progress> = new Map();
  readonly window: WindowSize;
  #votes = new Map<RaftId, boolean>();

  constructor(window: WindowSize) {
    this.window = window;
  }

  /** Each voter's first response in this election. */
  get votes(): ReadonlyMap<RaftId, boolean> {
    return this.#votes;
  }

  resetVotes(): void {
    this.#votes = new Map();
  }

  /** Only the first response counts, because a node votes once per term. */
  recordVote(id: RaftId, granted: boolean): void {
    if (!this.#votes.has(id)) this.#votes.set(id, granted);
  }

  /** Counts the voters' responses and returns the result. */
  tallyVotes(): { readonly granted: number; readonly rejected: number; readonly result: VoteResult } {
    let granted = 0;
    let rejected = 0;
    for (const [id, progress] of this.progress) {
      const vote = this.#votes.get(id);
      if (vote === undefined || progress.isLearner) continue;
      if (vote) granted++;
      else rejected++;
    }
    return { granted, rejected, result: this.config.voters.voteResult(this.#votes) };
  }

  /** Resets the progress of all other members, so that a new leader probes them. */
  resetProgress(own: { readonly self: RaftId; readonly lastIndex: Index }): void {
    const fresh = new Map<RaftId, Progress>();
    for (const [id, { isLearner }] of this.progress) {
      const match = id === own.self ? own.lastIndex : 0;
      const inflights = new Inflights(this.window);
      fresh.set(id, new Progress({ match, next: own.lastIndex + 1, isLearner, recentActive: false, inflights }));
    }
    this.progress = fresh;
  }

  /** Returns all voters and learners in ascending order. */
  sortedIds(): readonly RaftId[] {
    return ascending(this.progress.keys());
  }

  /** Returns the largest index that a quorum has stored, or Infinity if there are no voters. */
  committed(): Index {
    return this.config.voters.committedIndex((id) => this.progress.get(id)?.match ?? 0);
  }

  /** Whether a quorum has responded since the activity flags were last reset. */
  quorumActive(): boolean {
    const heard = new Map<RaftId, boolean>();
    for (const [id, progress] of this.progress) if (!progress.isLearner) heard.set(id, progress.recentActive);
    return this.config.voters.voteResult(heard) === "won";
  }

  confState(): ConfState {
    return toConfState(this.config);
  }
}
