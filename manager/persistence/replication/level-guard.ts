// Withholds entries and snapshots from managers that are too old to read them. Until it is upgraded, such a manager has
// no leader instead of a diverging state. The leader also ignores its responses, because a leader that only such
// managers followed would never commit and never step down.

import type { Message, RaftId, Term } from "raft-ts";
import {
  LEVEL,
  type ReleaseInfo,
  VERSION,
  releaseInfoOrFirst,
  firstReleaseOfLevel,
  OLDEST_LEVEL,
} from "../../../proto/model/levels.ts";
import { levelOfStored } from "../../../proto/model/stored-changes.ts";
import { whyTooOld } from "../../../proto/model/supported.ts";

/** Message types that only a leader sends, and those that are sent to a leader. */
const OF_LEADERS: ReadonlySet<Message["type"]> = new Set<Message["type"]>(["app", "heartbeat", "snap", "timeoutNow"]);
const TO_LEADERS: ReadonlySet<Message["type"]> = new Set<Message["type"]>(["appResp", "heartbeatResp", "readIndex"]);

export class LevelGuard {
  readonly #reportedBy: (id: RaftId) => ReleaseInfo | undefined;
  /** The format level that the applied state needs. */
  #needed = OLDEST_LEVEL;
  /** By peer: the term in which a not yet applied entry was first withheld from it. */
  readonly #withheld = new Map<RaftId, Term>();

  constructor(reportedBy: (id: RaftId) => ReleaseInfo | undefined) {
    this.#reportedBy = reportedBy;
  }

  /** Records the format level of an applied entry or snapshot. */
  applied(stored: Uint8Array): void {
    this.#needed = Math.max(this.#needed, levelOfStored(stored));
  }

  maySend(message: Message): boolean {
    if (!OF_LEADERS.has(message.type)) return true;
    const level = this.#levelOf(message.to);
    if (level >= LEVEL) return true;
    if (this.#isExcluded(message.to, { level, term: message.term })) return false;
    if (message.entries.every(({ data }) => levelOfStored(data) <= level)) return true;
    this.#withheld.set(message.to, message.term);
    return false;
  }

  mayTake(message: Message): boolean {
    if (!TO_LEADERS.has(message.type)) return true;
    const level = this.#levelOf(message.from);
    return level >= LEVEL || !this.#isExcluded(message.from, { level, term: message.term });
  }

  /** Returns why a manager of this version cannot participate, or undefined if it can. */
  rejection(reported: ReleaseInfo | undefined): string | undefined {
    const { level, version } = releaseInfoOrFirst(reported);
    if (level >= this.#needed) return undefined;
    return whyTooOld("this manager", { level, version }) ?? tooOldMessage({ needsLevel: this.#needed, version });
  }

  #levelOf(id: RaftId): number {
    const reported = this.#reportedBy(id);
    // Nothing is sent to a peer before it has reported its version.
    return reported === undefined ? LEVEL : releaseInfoOrFirst(reported).level;
  }

  #isExcluded(id: RaftId, of: { readonly level: number; readonly term: Term }): boolean {
    return of.level < this.#needed || this.#withheld.get(id) === of.term;
  }
}

/** Builds the message for a manager that is too old for the stored state. */
export function tooOldMessage({
  needsLevel,
  version,
}: {
  readonly needsLevel: number;
  readonly version: string;
}): string {
  return (
    `this cluster's state requires tsswarm ${firstReleaseOfLevel(needsLevel)} or later, but this manager runs ${version}: ` +
    `install ${VERSION} on it`
  );
}
