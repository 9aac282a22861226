// Has the nodes search the logs of some tasks, and keeps the newest matches. Whatever was not searched causes a
// warning.

import { plural, shortList, truncateLines } from "../../../proto/base/text.ts";
import { printUtc } from "../../../proto/base/timestamp.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { LogsMessage, LogsRequest } from "../../../proto/gen/control.ts";
import type { StreamFrame } from "../../../proto/gen/streams.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedTask } from "../../../proto/model/objects.ts";
import {
  NO_MATCHES,
  SEARCH_MS,
  TASK_SEARCH_MS,
  narrowedSinceMs,
  withMatches,
} from "../../../proto/model/task/log-search.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import type { Store } from "../../persistence/store/store.ts";
import { type NodeQueryDeps, queryNode } from "../../mechanisms/calls/query-nodes.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";
import { type LogSelection, logsToRedis } from "./log-selection.ts";

const TEXT_LENGTH_MAX = 256;
const CONCURRENCY_MAX = 8;
const RESPONSE_MS = TASK_SEARCH_MS + 2_000;
const WARNINGS_MAX = 10;

export async function* searchLogs(
  deps: NodeQueryDeps & { readonly store: Store },
  { request, selection }: { readonly request: LogsRequest; readonly selection: LogSelection },
  signal: AbortSignal,
): AsyncGenerator<LogsMessage, void, undefined> {
  checkSearch(request);
  const { search, stderr, stdout } = request;
  const endMs = deps.clock.monotonicMs() + SEARCH_MS;
  const queue = selection.now().toSorted((a, b) => b.meta.createdAtMs - a.meta.createdAtMs);
  const hasRedis = selection.listed !== undefined || queue.some(logsToRedis);
  /** The names of tasks, by what went wrong. */
  const problems = new Map<string, string[]>();
  /** By node ID. A node that timed out would otherwise do so for each of its tasks. */
  const timeouts = new Map<string, string>();
  let matches = NO_MATCHES;

  const query = async ({ id: taskId, nodeId }: NormalizedTask, node: NormalizedNode): Promise<string | undefined> => {
    let fromUs = undefined as number | undefined;
    const take = (frame: StreamFrame["frame"]): boolean => {
      if (frame?.$case !== "logs") return true;
      const lines = frame.value.lines.map((line) => ({ taskId, nodeId, line }));
      if (lines.length > 0) matches = withMatches(matches, lines);
      fromUs = frame.value.searchedFromUs;
      return true;
    };
    const sinceMs = narrowedSinceMs(matches, request.sinceMs);
    const kind = { $case: "logs", value: { search, sinceMs, stdout, stderr, follow: false, tail: 0 } } as const;
    const startMs = deps.clock.monotonicMs();
    const error = await queryNode(deps, { node, taskId, kind, ms: RESPONSE_MS, take }, signal);
    if (error !== undefined) {
      const problem = `not searched on node ${nodeName(node)}: ${error}`;
      if (deps.clock.monotonicMs() - startMs >= TASK_SEARCH_MS) timeouts.set(nodeId, problem);
      return problem;
    }
    if (fromUs === undefined) return `not searched: node ${nodeName(node)} sent no result`;
    if (fromUs === 0) return undefined;
    const time = printUtc(Math.ceil(fromUs / 1e6) * 1_000);
    return `searched only back to ${time}, because of the limit on size or time: end the range there to continue`;
  };
  const problemOf = async (task: NormalizedTask): Promise<string | undefined> => {
    const node = deps.store.view().nodes.get(task.nodeId);
    if (node === undefined) return "not searched: the node was removed from the cluster";
    if (isDown(node)) return `not searched: node ${nodeName(node)} is down`;
    if (deps.clock.monotonicMs() >= endMs)
      return "not searched within the time limit: select one task or a shorter range";
    return timeouts.get(node.id) ?? query(task, node);
  };
  const rest = queue.values();
  const lane = async (): Promise<void> => {
    for (const task of rest) {
      const problem = await problemOf(task);
      if (problem === undefined) continue;
      if (!problems.has(problem)) problems.set(problem, []);
      problems.get(problem)?.push(taskName(task));
    }
  };
  await Promise.all(Array.from({ length: CONCURRENCY_MAX }, lane));

  const warnings = [...problems].map(
    ([problem, names]) => `logs of ${plural(names.length, "task")} ${shortList(names, 3)} were ${problem}`,
  );
  if (hasRedis) warnings.unshift("lines that are only in Redis were not searched");
  for (const warning of truncateLines(warnings, WARNINGS_MAX))
    yield { lines: [], warning: asWarning("records-missing", warning) };
  yield { lines: matches.lines, warning: "", isSearchResult: true };
}

function checkSearch({ follow, search, sinceMs }: LogsRequest): void {
  const { text = "", untilMs = 0 } = search ?? {};
  if (follow) throw fieldError("follow", "a search cannot follow the logs");
  if (text.length > TEXT_LENGTH_MAX)
    throw fieldError("search", `the text has ${text.length} characters; the maximum is ${TEXT_LENGTH_MAX}`);
  if (untilMs !== 0 && untilMs < sinceMs) throw fieldError("search", "the time range must start before it ends");
}
