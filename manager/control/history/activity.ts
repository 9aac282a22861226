// Summarizes a range of commits: who edited each object and when, and how many tasks of each service were created and
// failed.

import type { ObjectEdit } from "../../../proto/gen/past.ts";
import { isFailed } from "../../../proto/model/task/state.ts";
import { commitEvents } from "../../features/events/commit-events.ts";
import type { HistoricalCommit } from "../../features/history/types.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { Kind } from "../../persistence/store/kinds.ts";
import { changedLines, diffSubject, pathOf } from "./diff-fields.ts";

/** Edits listed per object. Older ones are only counted. */
const EDITS_MAX = 10;

interface Edited {
  readonly type: string;
  readonly name: string;
  readonly edits: readonly ObjectEdit[];
  readonly earlierEdits: number;
}

interface TaskCounts {
  readonly created: number;
  readonly failed: number;
}

export class Activity {
  readonly #edited = new Map<Kind, Map<string, Edited>>();
  readonly #tasks = new Map<string, TaskCounts>();

  add(commit: HistoricalCommit, isSeen: (event: StoreEvent) => boolean): void {
    for (const event of commit.events.filter(isSeen)) {
      if (event.kind === "task") this.#count(event);
      else this.#note(event, commit);
    }
  }

  /** Keyed by object id. */
  edited(kind: Kind): ReadonlyMap<string, Edited> {
    return this.#edited.get(kind) ?? new Map();
  }

  tasksOf(serviceId: string): TaskCounts {
    return this.#tasks.get(serviceId) ?? { created: 0, failed: 0 };
  }

  #count({ object, old }: StoreEvent & { readonly kind: "task" }): void {
    const { created, failed } = this.tasksOf(object.serviceId);
    this.#tasks.set(object.serviceId, {
      created: created + Number(old === undefined),
      failed: failed + Number(isFailed(object.status.state) && !isFailed(old?.status.state)),
    });
  }

  #note({ action: stored, kind, object, old }: StoreEvent, commit: HistoricalCommit): void {
    const before = diffSubject(kind, old);
    const after = stored === "remove" ? undefined : diffSubject(kind, object);
    const known = after ?? before;
    if (known === undefined) return;
    const action = before === undefined ? "create" : after === undefined ? "remove" : "update";
    const lines = action === "update" ? changedLines({ before, after }, []) : [];
    if (action === "update" && lines.length === 0) return;
    const paths = [...new Set(lines.map(pathOf))];
    const by = commit.author ?? commitEvents(commit).find(({ id }) => id === object.id)?.attributes["by"] ?? "";
    const ofKind = this.#edited.get(kind) ?? new Map<string, Edited>();
    const { edits = [], earlierEdits = 0 } = ofKind.get(object.id) ?? {};
    ofKind.set(object.id, {
      type: known.type,
      name: known.name,
      edits: [...edits, { atMs: commit.atMs, action, by, paths }].slice(-EDITS_MAX),
      earlierEdits: earlierEdits + Number(edits.length === EDITS_MAX),
    });
    this.#edited.set(kind, ofKind);
  }
}
