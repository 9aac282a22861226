// What a feature supplies for one kind of long operation. Operations are never stored: a source derives them from the
// feature's own records, so every leader finds the same ones.

import { sha256Hex } from "../../proto/base/sha256.ts";
import type { ControlService } from "../../proto/gen/control.ts";
import type { OperationKind } from "../../proto/model/operation.ts";
import type { ReadTx } from "../persistence/store/tx.ts";

/** The author of backups and restore tests that were due. */
export const SCHEDULE_AUTHOR = "a schedule";

export interface Subject {
  readonly kind: "stack" | "service" | "volume" | "node";
  readonly name: string;
}

/** A call of the cluster API. The user who cancels needs its permission. */
export type CancelCall = {
  [M in keyof ControlService]: {
    readonly method: M;
    readonly request: ReturnType<ControlService[M]["requestDeserialize"]>;
  };
}[keyof ControlService];

export interface Described {
  /** Identifies the operation within its kind. It must be the same while it runs and after it has ended. */
  readonly key: string;
  /** Empty if it concerns the whole cluster. */
  readonly subjects: readonly Subject[];
  /** A clause such as "volume data is being moved to w2". Viewers see it, so it quotes no errors. */
  readonly summary: string;
  readonly author?: string | undefined;
  readonly startedAtMs?: number | undefined;
}

export interface Running extends Described {
  /** Viewers see it, so it quotes no errors. */
  readonly waiting?: string | undefined;
  /** It changes nothing more by itself, and only waits for a user's decision or for its tasks to start. */
  readonly isPassive?: boolean;
  /** Absent if it cannot be cancelled now. */
  readonly cancel?: CancelCall | undefined;
  /** What a user whom it blocks can do, if there is better advice than to wait for it or cancel it. */
  readonly advice?: string | undefined;
  /** The error of its latest attempt, for a user whom it blocks. */
  readonly lastError?: string;
}

export type Outcome = "succeeded" | "cancelled" | { readonly error: string };

export interface Ended extends Described {
  readonly outcome: Outcome;
}

export interface OperationSource {
  readonly kind: OperationKind;
  /** With `about`, it may leave out the operations that lack that subject. Passes ask once per volume. */
  running(view: ReadTx, about?: Subject): readonly Running[];
  /** Those whose records still show how they ended. */
  ended(view: ReadTx): readonly Ended[];
}

export function operationId(kind: OperationKind, { key }: Pick<Described, "key">): string {
  return `${kind}-${sha256Hex(new TextEncoder().encode(key)).slice(0, 8)}`;
}

export function subject(kind: Subject["kind"], name: string): Subject {
  return { kind, name };
}
