// Serves the running operations, with the page of each subject.

import type { Operation, OperationSubject } from "../../../../proto/gen/operations.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import { WHOLE_CLUSTER, subjectText } from "../../../client/describe/operation.ts";
import { listOperations } from "../../../client/queries/operations.ts";
import type { OperationViews, RunningOperation } from "../../api/operations.ts";
import type { Snapshot } from "../../../client/queries/snapshot.ts";
import type { ViewHandlers } from "../handlers.ts";
import { pageOf } from "./timeline/links.ts";

const ROWS_MAX = 200;

export const OPERATION_VIEWS: ViewHandlers<OperationViews> = {
  operations: {
    throttleMs: 2_000,
    // The snapshot lacks some of the records that operations are derived from, so their changes cause no load.
    everyMs: 10_000,
    load: async ({ control, isPast, signal, snapshot }) => {
      const all = isPast ? [] : await listOperations({ control: () => Promise.resolve(control), signal });
      return { rows: all.slice(0, ROWS_MAX).map((each) => operationRow(snapshot, each)), total: all.length };
    },
  },
};

function operationRow(snapshot: Snapshot, operation: Operation): RunningOperation {
  const { author, cancellable: canCancel, id, kind, startedAtMs, summary, waiting } = operation;
  const subjects = operation.subjects.map((each) => ({ text: subjectText(each), to: subjectPage(snapshot, each) }));
  return {
    id,
    kind,
    subjects: subjects.length === 0 ? [{ text: WHOLE_CLUSTER, to: undefined }] : subjects,
    stack: stackOf(operation),
    author,
    startedAtMs,
    summary,
    waiting,
    canCancel,
  };
}

function stackOf({ subjects }: Operation): string | undefined {
  const stack = subjects.find(({ kind }) => kind === "stack");
  return stack?.name ?? (subjects.some(({ kind }) => kind === "volume") ? undefined : "");
}

/** A node's page needs its ID, which a host name that several nodes share does not give. */
function subjectPage({ nodes }: Snapshot, { kind: type, name }: OperationSubject): string | undefined {
  if (type !== "node") return pageOf({ type, name, id: "" });
  const [node, other] = nodes.values().filter((each) => nodeName(each) === name);
  return node === undefined || other !== undefined ? undefined : pageOf({ type, name, id: node.id });
}
