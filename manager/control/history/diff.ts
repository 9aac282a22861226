// Computes the differences between two points in time. Fields are compared between the two states, so a gap in the
// history hides no difference. Authors and edit times come from the commits.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { ObjectDiff, TaskTurnover } from "../../../proto/gen/past.ts";
import { HIDDEN } from "../../../proto/model/users/hidden.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import { serviceWithCounts } from "../../lifecycle/services/counts.ts";
import { compareText } from "../../../proto/base/text.ts";
import type { History } from "../../features/history/types.ts";
import type { Kind } from "../../persistence/store/kinds.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { scopeOf } from "../../lifecycle/users/scope/scope.ts";
import { scopedView } from "../../lifecycle/users/scope/scoped-view.ts";
import { isVisibleKind, visibleObject } from "../view/visible.ts";
import { Activity } from "./activity.ts";
import { COMPARED_KINDS, changedLines, diffSubject, pathOf } from "./diff-fields.ts";

interface Period {
  readonly first: ReadTx;
  readonly last: ReadTx;
  readonly activity: Activity;
  readonly user: NormalizedUser | undefined;
}

interface DiffRequest {
  readonly sinceMs: UnixMs;
  readonly untilMs: UnixMs;
  /** Set for a viewer or deployer. */
  readonly user?: NormalizedUser | undefined;
}

/** Sorted by kind and name. Throws FailedPrecondition if the history does not cover both times. */
export async function differences(
  history: History,
  { sinceMs, untilMs, user }: DiffRequest,
  signal: AbortSignal,
): Promise<readonly ObjectDiff[]> {
  const seen = (view: ReadTx): ReadTx => {
    const scope = scopeOf(view, user);
    return scope === undefined ? view : scopedView(scope);
  };
  const first = seen(await history.stateAt(sinceMs, signal, "brief"));
  const last = seen(await history.stateAt(untilMs, signal, "brief"));
  const activity = new Activity();
  const from = { afterIndex: first.version };
  for await (const commit of history.commits({ from, until: "now", detail: "brief" }, signal)) {
    if (commit.version > last.version) break;
    const scope = scopeOf(commit.view, user);
    activity.add(commit, ({ kind, object }) => scope?.sees(kind, object) ?? true);
  }
  return COMPARED_KINDS.filter((kind) => user === undefined || isVisibleKind(kind)).flatMap((kind) => {
    const present = [first, last].flatMap((view) => view[`${kind}s`].all().map(({ id }) => id));
    return [...new Set([...present, ...activity.edited(kind).keys()])]
      .flatMap((id) => objectDiff({ first, last, activity, user }, kind, id) ?? [])
      .sort((a, b) => compareText(a.name, b.name));
  });
}

function objectDiff(period: Period, kind: Kind, id: string): ObjectDiff | undefined {
  const views = [period.first, period.last];
  const [before, after] = views.map((view) => diffSubject(kind, view[`${kind}s`].get(id)));
  const edited = period.activity.edited(kind).get(id);
  const known = after ?? before ?? edited;
  if (known === undefined) return undefined;
  const fields = visibleLines(period, { kind, id, lines: changedLines({ before, after }, views) });
  const tasks = kind === "service" ? turnover(period, id) : undefined;
  const as = (change: string): ObjectDiff => {
    const { edits = [], earlierEdits = 0 } = edited ?? {};
    return { type: known.type, id, name: known.name, change, fields, edits, earlierEdits, tasks };
  };
  if (before === undefined) return as(after === undefined ? "added and removed" : "added");
  if (after === undefined) return as("removed");
  if (fields.length > 0) return as("changed");
  if (edited !== undefined) return as("changed and changed back");
  const isCalm =
    tasks === undefined || (tasks.created + tasks.failed === 0 && tasks.runningBefore === tasks.runningAfter);
  return isCalm ? undefined : as("unchanged");
}

/** Compares the masked objects instead, and names the fields whose change the mask conceals. */
function visibleLines(
  { first, last, user }: Period,
  { kind, id, lines }: { readonly kind: Kind; readonly id: string; readonly lines: readonly string[] },
): readonly string[] {
  if (user === undefined || lines.length === 0) return lines;
  const views = [first, last];
  const [before, after] = views.map((view) => {
    const object = view[`${kind}s`].get(id);
    return diffSubject(kind, object && visibleObject(kind, object, { user, view }));
  });
  const shown = changedLines({ before, after }, views);
  const paths = new Set(shown.map(pathOf));
  const concealed = [...new Set(lines.map(pathOf))].filter((path) => !paths.has(path));
  return [...shown, ...concealed.map((path) => `~ ${path}: ${HIDDEN}`)];
}

function turnover({ activity, first, last }: Period, serviceId: string): TaskTurnover {
  const running = (view: ReadTx): number => {
    const service = view.services.get(serviceId);
    return service === undefined ? 0 : serviceWithCounts(view, service).runningTasks;
  };
  return { runningBefore: running(first), runningAfter: running(last), ...activity.tasksOf(serviceId) };
}
