// The cluster at one time in brief, and what has changed since.

import { shortImageName } from "../../../../../proto/model/image/service-image.ts";
import { normalizeService } from "../../../../../proto/model/objects.ts";
import { isJob } from "../../../../../proto/model/service/mode.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import type { ObjectDiff } from "../../../../../proto/gen/past.ts";
import { shownChange } from "../../../../../proto/model/service/hidden-values.ts";
import { tasksText } from "../../../../client/describe/service/summary.ts";
import type { Status } from "../../../api/common.ts";
import type { Change, Changes, ClusterSummary } from "../../../api/timeline.ts";
import type { ViewContext } from "../../handlers.ts";
import { byName } from "../../../api/order.ts";
import { objectPhrases } from "./links.ts";
import { nodeRows } from "../nodes/node-row.ts";

const CHANGES_MAX = 200;
const FIELDS_MAX = 12;

export async function clusterSummary({ control, nowMs, signal, snapshot }: ViewContext): Promise<ClusterSummary> {
  const listed = await collectPages(control.listServices({ filters: [] }, { signal }));
  const services = listed.services.flatMap(({ desiredTasks, runningTasks, service }) => {
    if (service === undefined) return [];
    const { spec } = normalizeService(service);
    const replicas: Status = isJob(spec)
      ? { tone: "neutral", label: `Job, ${runningTasks} running` }
      : { tone: runningTasks < desiredTasks ? "warning" : "ok", label: `${runningTasks}/${desiredTasks}` };
    return { name: spec.name, image: shortImageName(spec.task.container), replicas };
  });
  const nodes = nodeRows(snapshot).map(({ id, name, status }) => ({ id, name, status }));
  return { atMs: nowMs, services: services.sort(byName), nodes };
}

export async function changesSince(
  local: ViewContext["local"],
  sinceMs: number,
  signal: AbortSignal,
): Promise<Changes> {
  const changes: Change[] = [];
  let omitted = 0;
  for await (const { objects } of local.diffPast({ sinceMs }, { signal }))
    for (const object of objects) {
      if (changes.length < CHANGES_MAX) changes.push(changeOf(shownChange(object)));
      else omitted += 1;
    }
  return { changes, omitted };
}

function changeOf({ change, edits, fields, id, name, tasks, type }: ObjectDiff): Change {
  // Links lead to the earlier time, when an added object had no page yet.
  const subject = objectPhrases({ type, id, name, isGone: change.startsWith("added") });
  return {
    id: `${type} ${id}`,
    summary: [...subject, change === "unchanged" ? " had task changes" : ` ${change}`],
    details: [
      ...fields.slice(0, FIELDS_MAX),
      ...(fields.length > FIELDS_MAX ? [`and ${fields.length - FIELDS_MAX} more fields`] : []),
      ...(tasks === undefined ? [] : [tasksText(tasks)]),
    ],
    authors: [...new Set(edits.map(({ by }) => by))].filter((by) => by !== ""),
  };
}
