// An in-memory log. It either commits synchronously or holds proposals until the test commits or fails them.

import { StoreChanges } from "../../../proto/gen/control.ts";
import { encoded } from "../../../proto/model/encoded.ts";
import type { ProposalResult, Proposer } from "../../../manager/persistence/store/proposer.ts";

interface Held {
  readonly changes: StoreChanges;
  readonly onCommit: (index: number) => void;
  readonly resolve: (result: ProposalResult) => void;
}

export class FakeProposer implements Proposer {
  /** If true, proposals wait for `commit` or `fail`. */
  hold = false;
  readonly #held: Held[] = [];
  readonly #entries: Uint8Array[] = [];
  readonly #decoded: StoreChanges[] = [];

  /** The committed changes as a real log would read them back. The first has index 1. */
  get log(): readonly StoreChanges[] {
    for (const bytes of this.#entries.slice(this.#decoded.length)) this.#decoded.push(StoreChanges.decode(bytes));
    return this.#decoded;
  }

  get held(): number {
    return this.#held.length;
  }

  propose(changes: StoreChanges, onCommit: (index: number) => void): Promise<ProposalResult> {
    return new Promise((resolve) => {
      this.#held.push({ changes, onCommit, resolve });
      if (!this.hold) this.commit();
    });
  }

  /** Commits the oldest `count` proposals, by default all of them. */
  commit(count: number = this.#held.length): void {
    for (const { changes, onCommit, resolve } of this.#held.splice(0, count)) {
      const index = this.#entries.push(encoded(StoreChanges, changes));
      onCommit(index);
      resolve({ kind: "committed", index });
    }
  }

  /** Fails all held proposals. */
  fail(kind: "dropped" | "ambiguous"): void {
    for (const { resolve } of this.#held.splice(0)) resolve({ kind, reason: `the test said ${kind}` });
  }
}
